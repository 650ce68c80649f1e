/**
 * Sets the search attributes of a migration, but only those that the namespace has. The server
 * would refuse a start with another one. Nothing depends on them.
 */
import { status } from '@grpc/grpc-js';
import type { Client } from '@temporalio/client';
import { defineSearchAttributeKey, type SearchAttributePair } from '@temporalio/common';

import {
  searchAttributeNames,
  type SearchAttributeName,
} from '../../core/temporal/search-attributes.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { hasStatus } from '../../worker/temporal/grpc-status.ts';
import { isOverloaded } from './overload.ts';
import { presentAttributes } from './search-attribute-types.ts';

/**
 * How long to wait for the server. If the server does not list its attributes within this time,
 * none are set.
 */
const describeTimeoutMs = 5_000;

/** Queries one namespace, until it has an answer. */
export class SearchAttributes {
  readonly #client: Client;
  #registered: Promise<ReadonlySet<string>> | null = null;

  constructor(client: Client) {
    this.#client = client;
  }

  /** The attributes of `input` that are registered; none if the server does not list them. */
  async of({ replica, host }: MigrationInput): Promise<SearchAttributePair[]> {
    return this.pairs({
      QuorumshiftCluster: replica.cluster,
      QuorumshiftMember: replica.member,
      QuorumshiftHost: host,
    });
  }

  /** Quorumshift's attributes that are registered, for workflows to set. */
  async ours(): Promise<SearchAttributeName[]> {
    const registered = await this.#known();
    return searchAttributeNames.filter((name) => registered.has(name));
  }

  /** Returns a key and value pair for each attribute in `values` that is registered. */
  async pairs(
    values: Partial<Record<SearchAttributeName, string>>,
  ): Promise<SearchAttributePair[]> {
    const registered = await this.#known();
    return Object.entries(values)
      .filter(([name]) => registered.has(name))
      .map(([name, value]) => ({ key: defineSearchAttributeKey(name, 'KEYWORD'), value }));
  }

  #known(): Promise<ReadonlySet<string>> {
    this.#registered ??= registeredKeywords(this.#client).catch((error: unknown) => {
      // An API that has begun beside a busy server would otherwise never set an attribute.
      if (isOverloaded(error) || hasStatus(error, status.NOT_FOUND)) this.#registered = null;
      return new Set<string>();
    });
    return this.#registered;
  }
}

async function registeredKeywords(client: Client): Promise<ReadonlySet<string>> {
  const deadline = Date.now() + describeTimeoutMs;
  const present = await client.withDeadline(deadline, () => presentAttributes(client));
  return new Set([...present].filter(([, isKeyword]) => isKeyword).map(([name]) => name));
}
