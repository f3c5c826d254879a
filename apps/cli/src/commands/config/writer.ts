import { RrmqError, type RrmqErrorCode, type TopicVersion } from '@rrmq/client';
import { UNRECORDED_VERSION_MAX, has } from '@rrmq/contract/features';
import { Failure, toFailure } from '../../failure.ts';
import type { Session } from '../../session.ts';
import { scheduleToSend } from './canonical.ts';
import { readResource } from './cluster-state.ts';
import type { Change } from './plan.ts';
import { isSame } from './resources.ts';

/** The errors that show that the cluster has changed since it was read. */
const CONFLICTS = new Set<RrmqErrorCode>([
  'version-mismatch',
  'topic-exists',
  'schedule-exists',
  'subscription-exists',
  'unknown-topic',
  'unknown-target',
  'unknown-source',
  'unknown-schedule',
  'unknown-subscription',
]);

function conflict({ kind }: Change, code: RrmqErrorCode): Failure {
  const what = code.startsWith('unknown-')
    ? `deleted the ${kind} or a topic that it needs`
    : `changed the ${kind}`;
  const message = `Another client ${what} while the command was running. [${code}]`;
  return new Failure(message, 'Decide whether the file should overwrite that change.');
}

/** Sends changes on the condition that each resource is still as it was read. */
export class Writer {
  readonly #session: Session;
  readonly #hasEtags: boolean;
  /** The versions of new topics, which may get their dead-letter topic in a second step. */
  readonly #created = new Map<string, TopicVersion>();

  constructor(session: Session, clusterVersion: number | undefined) {
    this.#session = session;
    this.#hasEtags = has({ version: clusterVersion ?? UNRECORDED_VERSION_MAX }, 'etags');
  }

  /** Resolves to the reason why the change failed, or to `undefined` if it was applied. */
  async send(change: Change): Promise<Failure | undefined> {
    try {
      await (change.kind === 'topic' ? this.#sendTopic(change) : this.#sendOther(change));
      return undefined;
    } catch (error) {
      const isConflict =
        error instanceof RrmqError && error.outcome === 'none' && CONFLICTS.has(error.code);
      return isConflict ? conflict(change, error.code) : toFailure(error);
    }
  }

  async #sendTopic({ name, before, after }: Change): Promise<void> {
    const { client, gracefulCall: call } = this.#session;
    const options = { ...call, ifMatch: before?.info ?? this.#created.get(name) };
    if (after === undefined) await client.topics.delete(name, options);
    else if (before !== undefined) await client.topics.put(name, after, options);
    else this.#created.set(name, await client.topics.create(name, after, call));
  }

  async #sendOther(change: Change): Promise<void> {
    const { client, gracefulCall } = this.#session;
    const { kind, name, source, after } = change;
    const options = { ...gracefulCall, ...(await this.#conditionFor(change)) };
    if (kind === 'subscription') {
      if (after === undefined) await client.topics.unsubscribe(name, source, options);
      else await client.topics.subscribe(name, source, { ...options, ...after });
    } else if (after === undefined) await client.schedules.delete(name, options);
    else await client.schedules.put(name, scheduleToSend(after), options);
  }

  async #conditionFor(change: Change): Promise<{ ifMatch?: string; ifNoneMatch?: '*' }> {
    const { before } = change;
    if (before?.etag !== undefined) return { ifMatch: before.etag };
    if (before === undefined && this.#hasEtags) return { ifNoneMatch: '*' };
    // On an older cluster, reading again leaves only a short window for a race.
    const found = await readResource(this.#session, change);
    if (!isSame(found?.fields, before?.fields)) throw conflict(change, 'version-mismatch');
    return {};
  }
}
