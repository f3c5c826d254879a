import { FIELD } from '../bytes/layout.ts';
import { defineCommand } from './definition.ts';

/**
 * Returns its argument and changes nothing. Inside `once`, it stores a response that the leader cannot build again from
 * the result of the request's command, such as the total of a purge that took several entries.
 */
export interface StoreResponse {
  readonly kind: 'store-response';
  readonly response: Buffer;
}

export const STORE_RESPONSE = defineCommand<StoreResponse>({
  kind: 'store-response',
  number: 39,
  feature: () => 'repeatedResponses',
  effect: 'shrinks',
  fields: { response: FIELD },
  apply: (_, { response }) => ({ ok: true, kind: 'response-stored', response }),
});
