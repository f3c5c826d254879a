import type { Problem } from '@rrmq/contract';
import type { JobStatusBody, WaitOutcomeBody } from '@rrmq/contract/internal';
import { PATIENCE_MS } from '@rrmq/test-support/until';
import type { Action, Actor } from './actor.ts';
import { resultOf } from './bodies.ts';
import { plainAck, receive, settle } from './consuming.ts';
import { brief } from './history.ts';

interface JobOutcome {
  readonly state?: string;
  readonly result?: unknown;
  readonly code?: string;
}

/** Returns the outcome in an event of either stream, or `undefined` if the job is still unfinished. */
function outcomeIn(name: string, data: unknown): JobOutcome | undefined {
  if (name === 'end') return data as Problem;
  if (name === 'change') {
    const status = data as JobStatusBody;
    return ['completed', 'dead', 'removed'].includes(status.state) ? status : undefined;
  }
  const wait = data as WaitOutcomeBody;
  if (wait.index !== 0 || 'flow' in wait) return undefined;
  return 'job' in wait ? wait.job : wait.error;
}

/** Acks a job while a stream waits for it. Unless the stream breaks, it must get the result, whatever the retention is. */
async function awaitJob(actor: Actor, endpoint: 'watchJob' | 'waitForMany'): Promise<void> {
  const { ledger, history } = actor.era;
  const [delivery] = await receive(actor, actor.topic(), { body: { max: 1, leaseMs: 2_000 } });
  if (delivery === undefined) return;
  const { topic, id, tag } = delivery;
  const result = resultOf(tag);
  const seen: { ackedAtMs?: number; outcome?: JobOutcome | undefined } = {};
  await actor.call(endpoint, {
    // The second wait fails at once, which shows that the first one has started.
    ...(endpoint === 'watchJob'
      ? { params: { topic, id } }
      : { body: { waits: [{ topic, id }, { id: 'none' }] } }),
    streamMs: PATIENCE_MS,
    onEvent: async (name, data) => {
      seen.outcome = outcomeIn(name, data);
      if (seen.outcome !== undefined) return false;
      if (seen.ackedAtMs !== undefined) return true;
      await settle(actor, topic, [{ ...plainAck(delivery), options: { result } }]);
      if (!ledger.hasResult(delivery)) return false;
      seen.ackedAtMs = performance.now();
      return true;
    },
  });
  const { ackedAtMs, outcome } = seen;
  if (ackedAtMs === undefined) return;
  const isWrong =
    outcome === undefined
      ? performance.now() - ackedAtMs > PATIENCE_MS / 2
      : outcome.code === 'unknown-message' ||
        (outcome.code === undefined && outcome.result !== result);
  if (isWrong)
    history.violate(
      'a waiter gets the outcome',
      `${id} was acked, but ${endpoint} got ${brief(outcome ?? 'nothing')}.`,
      [id],
    );
}

/** Acks a job while a request waits for its result. */
async function pollResult(actor: Actor): Promise<void> {
  const { ledger, history } = actor.era;
  const [delivery] = await receive(actor, actor.topic(), { body: { max: 1, leaseMs: 2_000 } });
  if (delivery === undefined) return;
  const { topic, id, tag } = delivery;
  const result = resultOf(tag);
  const [{ body }] = await Promise.all([
    actor.call('getResults', { params: { topic }, body: { ids: [id], waitMs: 500 } }),
    settle(actor, topic, [{ ...plainAck(delivery), options: { result } }]),
  ]);
  const [job] = body?.completed ?? [];
  if (job !== undefined && ledger.hasResult(delivery) && job.result !== result)
    history.violate(
      'a waiter gets the outcome',
      `${id} was acked, but getResults got ${brief(job)}.`,
      [id],
    );
}

export const WAITING: readonly Action[] = [
  { weight: 6, run: pollResult },
  { weight: 6, run: (actor) => awaitJob(actor, 'watchJob') },
  { weight: 6, run: (actor) => awaitJob(actor, 'waitForMany') },
];
