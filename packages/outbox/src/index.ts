// Supported API.

export { enqueue, type Enqueued } from './enqueue.ts';
export { type Relay, type RelayOptions, type RelayStatus, startRelay } from './relay.ts';
export { CREATE_TABLE_SQL } from './schema.ts';
export { type Transaction } from './transaction.ts';
