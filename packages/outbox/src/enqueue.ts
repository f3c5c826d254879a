import { randomUUID } from 'node:crypto';
import type { MessageFields, TopicDefinition, TopicTarget } from '@rrmq/client';
import { serializeMessage } from '@rrmq/client/internal';
import { GENERATED_ID_PREFIX } from './schema.ts';
import { type Transaction, execute } from './transaction.ts';

type InputOf<Target> = Target extends { publish(body: infer Input): unknown }
  ? Input
  : Target extends TopicDefinition<unknown, unknown, infer Input>
    ? Input
    : unknown;

/** Identifies a job that has no message ID yet. */
export interface Enqueued {
  /** The `dedupId` option, or a generated ID. */
  readonly dedupId: string;
}

// The relay polls instead of listening, because NOTIFY holds a server-wide lock until the commit is on disk.
const INSERT = `INSERT INTO rrmq_outbox (topic, key, message) VALUES ($1, nullif($2, ''), $3)`;

/**
 * Adds a job to an open PostgreSQL transaction. The relay publishes the job after the transaction commits.
 * The call never contacts the cluster. `delayMs` and `ttlMs` count from the publish, so use `deliverAt` for a fixed time.
 * Until the publish, `waitFor`, `watch` and `signal` reject with `unknown-message`, so retry them.
 * @throws {RrmqError} if the topic name, the body or an option is invalid. The transaction remains usable.
 */
export async function enqueue<Target extends TopicTarget>(
  transaction: Transaction,
  topic: Target,
  body: InputOf<Target>,
  ...[options = {}, extra]: [options?: MessageFields | undefined, extra?: never]
): Promise<Enqueued> {
  // The ID is added later, so that the validation sees only the application's options. A unique job needs its own ID.
  const given = { ...options };
  const json = await serializeMessage(topic, body, options, extra);
  const { dedupId = GENERATED_ID_PREFIX + randomUUID(), onDuplicate } = given;
  const message =
    given.dedupId === undefined ? `${json.slice(0, -1)},"dedupId":"${dedupId}"}` : json;
  // The relay keeps the order within a key, and the last replacement must win.
  const { key = onDuplicate === 'replace' ? dedupId : undefined } = given;
  const name = typeof topic === 'string' ? topic : topic.name;
  await execute(transaction, INSERT, [name, key === undefined ? '' : JSON.stringify(key), message]);
  return { dedupId };
}
