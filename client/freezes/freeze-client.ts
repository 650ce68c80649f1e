/** Creates, lists and lifts freezes in the control store itself. It does not need Temporal. */
import { randomUUID } from 'node:crypto';

import type { Client } from '@temporalio/client';

import { auditedChange } from '../../control/audit/audited-change.ts';
import {
  freezeIdOf,
  liftFreeze,
  plannedFreeze,
  putFreeze,
  storedFreeze,
} from '../../control/freezes/change-freezes.ts';
import { openControlStore, type ControlStore } from '../../control/store/control-store.ts';
import type { StoreLocation } from '../../control/store/store-messages.ts';
import { fail } from '../../core/errors.ts';
import { freezeText, liftText } from '../../core/migration/freezes.ts';
import { createFreezeSchema, liftFreezeQuerySchema } from '../../schemas/http/freeze.ts';
import { inPlainWords } from '../../schemas/parsing/plain-issue.ts';
import { ownIdentity } from '../own-identity.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';
import { freezeEffect } from './freeze-effect.ts';
import type {
  CreatedFreeze,
  CreateFreeze,
  Freeze,
  Freezes,
  LiftedFreeze,
  LiftOptions,
} from './freezes.ts';

export interface FreezeClientOptions {
  /** The store must exist. Each call opens and closes it. */
  readonly store: StoreLocation;
  /**
   * If a client is given, the answer to `create` names the stopped nodes and the outdated control
   * workers.
   */
  readonly client?: Client | undefined;
  /** The author, which nobody verifies. Defaults to `<user>@<machine>`. */
  readonly identity?: string;
}

export class FreezeClient implements Freezes {
  readonly #options: FreezeClientOptions;
  readonly #by: string;

  constructor(options: FreezeClientOptions) {
    this.#options = options;
    this.#by = options.identity ?? ownIdentity();
  }

  async create(given: CreateFreeze, options?: OperationOptions): Promise<CreatedFreeze> {
    const { data: request, error } = createFreezeSchema.safeParse(given, inPlainWords);
    if (request === undefined) throw fail('freeze.invalid', { reason: issueText(error) });
    const author = { id: freezeIdOf(options?.operationId ?? randomUUID()), by: this.#by };
    return this.#withStore(async (store) => {
      const freeze = await plannedFreeze(store, request, author);
      const line = this.#lineOf('freeze.create', freeze, freezeText(freeze));
      const put = (): Promise<Freeze> => putFreeze(store, freeze);
      const stored = await (freeze.id === author.id ? auditedChange(store, line, put) : put());
      return freezeEffect(store, this.#options.client ?? null, stored, author.id);
    });
  }

  list(): Promise<Freeze[]> {
    return this.#withStore((store) => store.freezes.open());
  }

  async lift(id: string, { reason }: LiftOptions = {}): Promise<LiftedFreeze> {
    const { error } = liftFreezeQuerySchema.safeParse(reason ? { reason } : {}, inPlainWords);
    if (error !== undefined) throw fail('usage.invalid', { reason: issueText(error) });
    return this.#withStore(async (store) => {
      const freeze = await storedFreeze(store, id);
      const line = this.#lineOf('freeze.lift', freeze, liftText(freeze, reason));
      return auditedChange(store, line, () => liftFreeze(store, freeze, this.#by));
    });
  }

  #lineOf(action: string, { id }: Freeze, reason: string): Parameters<typeof auditedChange>[1] {
    return { by: this.#by, action, subject: `freeze/${id}`, reason };
  }

  async #withStore<Result>(work: (store: ControlStore) => Promise<Result>): Promise<Result> {
    const store = await openControlStore({ ...this.#options.store, create: false });
    try {
      return await work(store);
    } finally {
      await store.close();
    }
  }
}

function issueText({
  issues: [issue],
}: {
  readonly issues: readonly { path: PropertyKey[]; message: string }[];
}): string {
  return `${issue?.path.join('.') ?? ''} ${issue?.message ?? 'is invalid'}`.trim();
}
