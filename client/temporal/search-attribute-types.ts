/** Which of Quorumshift's search attributes a namespace has. Needs only read permission. */
import { status } from '@grpc/grpc-js';
import type { Client } from '@temporalio/client';

import {
  searchAttributeNames,
  type SearchAttributeName,
} from '../../core/temporal/search-attributes.ts';
import { hasStatus, isUnavailableCall } from '../../worker/temporal/grpc-status.ts';

/** `temporal.api.enums.v1.IndexedValueType`. */
const keywordType = 2;

/** For each attribute that exists, whether its type is Keyword. */
export async function presentAttributes(
  client: Client,
): Promise<Map<SearchAttributeName, boolean>> {
  const { namespace } = client.options;
  try {
    const listed = await client.connection.operatorService.listSearchAttributes({ namespace });
    const types: Readonly<Record<string, number>> = listed.customAttributes ?? {};
    const present = searchAttributeNames.filter((name) => name in types);
    return new Map(present.map((name) => [name, types[name] === keywordType]));
  } catch (error) {
    // Temporal Cloud does not permit that call. A query is refused for an unknown attribute.
    if (!isUnavailableCall(error)) throw error;
    if (await canQuery(client, searchAttributeNames)) {
      return new Map(searchAttributeNames.map((name) => [name, true]));
    }
    const found = await Promise.all(searchAttributeNames.map((name) => canQuery(client, [name])));
    return new Map(searchAttributeNames.filter((_, i) => found[i]).map((name) => [name, true]));
  }
}

/**
 * Tells whether the attributes exist as keywords, by querying them. STARTS_WITH applies only to the
 * type Keyword.
 */
async function canQuery(client: Client, names: readonly string[]): Promise<boolean> {
  const { namespace } = client.options;
  const query = names.map((name) => `${name} STARTS_WITH "-"`).join(' AND ');
  try {
    await client.workflowService.listWorkflowExecutions({ namespace, query, pageSize: 1 });
    return true;
  } catch (error) {
    if (hasStatus(error, status.INVALID_ARGUMENT)) return false;
    throw error;
  }
}
