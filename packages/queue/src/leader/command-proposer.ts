// Proposes commands that may need more than one log entry. See `docs/decisions/0034-one-budget-per-entry.md`.
import { createHash } from 'node:crypto';
import type { FinalOutcome, Group, Outcome, Ports } from '@rrmq/raft';
import { type Command, encodeCommand } from '../commands/command.ts';
import type { Once } from '../commands/once.ts';
import type { PlainCommand } from '../commands/plain-commands.ts';
import { deliveriesIn, settlementsAfter } from '../commands/settlement.ts';
import type { QueueResult, Received, Settled, SettlementsDone } from '../results/result.ts';
import { REQUEST_HASH_BYTES } from '../state/dedup/requests.ts';
import type { QueueView } from '../views/queue-view.ts';
import { isTemporary } from './waiter-queue.ts';

type Done = (outcome: Outcome<QueueResult>) => void;
type Effect = 'grows' | 'shrinks';
type Settling = Extract<PlainCommand, { readonly kind: 'settle' | 'receive' }>;
type SettlingResult = SettlementsDone | Received;

/** The parts of the leader's node that a proposal needs. `queue` is needed only for `once` commands. */
interface Leader {
  readonly group: Pick<Group<QueueResult>, 'propose'>;
  readonly queue: Partial<Pick<QueueView, 'request'>>;
  readonly timers: Pick<Ports['timers'], 'after'>;
}

/**
 * Proposes a command, and calls `done` once the whole command has taken effect. An entry applies only the settlements
 * that fit its budget, so this function proposes the rest in further entries and joins the results. If one of those
 * entries is not committed, the outcome is `unknown`.
 */
export function proposeWhole(leader: Leader, command: Command, effect: Effect, done: Done): void {
  const plain = command.kind === 'once' ? command.command : command;
  if (!('settle' in plain) || plain.settle.length === 0)
    return leader.group.propose(encodeCommand(command), done, effect);
  const total = deliveriesIn(plain.settle);

  const proposePart = (part: Command, earlier?: SettlingResult): void => {
    const ended: Done = (outcome) => {
      if (outcome.kind === 'unknown') return done(inDoubt(outcome.later, earlier, total));
      if (outcome.kind === 'refused') return done(earlier ? { kind: 'unknown' } : outcome);
      const result = join(earlier, outcome.result, total);
      if (!isPartial(result, total)) return done({ ...outcome, result });
      const { length } = result.settled;
      const rest: Settling = { ...plain, settle: settlementsAfter(plain.settle, length) };
      const isOnce = command.kind === 'once';
      return proposePart(isOnce ? continueOnce(leader.queue, command, length, rest) : rest, result);
    };
    if (earlier === undefined) leader.group.propose(encodeCommand(part), ended, effect);
    else proposeLaterPart(leader, part, effect, ended);
  };
  return proposePart(command);
}

const RETRY_MS = 20;
/** Allows for five seconds. A leader that stays unconfirmed steps down long before that. */
const ATTEMPTS_MAX = 250;

/**
 * Proposes a command for a request that has already had an effect, so that the client cannot simply start again. Retries
 * while the group refuses the command for a temporary reason. For example, the previous part may have stalled the leader.
 */
export function proposeLaterPart(
  leader: Leader,
  command: Command,
  effect: Effect,
  done: Done,
): void {
  const bytes = encodeCommand(command);
  const attempt = (left: number): void => {
    const ended: Done = (outcome) => {
      const mayRetry =
        outcome.kind === 'refused' &&
        (isTemporary(outcome.reason) || outcome.reason === 'overloaded');
      if (mayRetry && left > 1) leader.timers.after(RETRY_MS, () => attempt(left - 1));
      else done(outcome);
    };
    leader.group.propose(bytes, ended, effect);
  };
  attempt(ATTEMPTS_MAX);
}

/** Identifies all later parts of all requests. Their keys already prove that they belong to the same request. */
const ANY_REQUEST = Buffer.alloc(REQUEST_HASH_BYTES);

/**
 * Wraps a later part of an idempotent request, so that a repeated request gets the stored result of each part. Call this
 * after the request's own command has been applied. No client can send the key, because it contains a line break.
 */
export function continueOnce(
  queue: Leader['queue'],
  first: Omit<Once, 'command'>,
  part: number | 'response',
  command: PlainCommand,
): Once {
  const digest = createHash('sha256').update(first.key).digest('base64url');
  const stored = queue.request?.(first.key);
  // The time separates this request from an earlier one whose key has just expired.
  const key = `${digest}\n${stored?.at}\n${part}`;
  // In the pool of the first key, this key is evicted later than the first one, and evicts no key of the other pool.
  const pool = stored?.isTraffic === true && ({ isTraffic: true } as const);
  return { ...first, key, request: ANY_REQUEST, command, ...pool };
}

const isSettling = (result: QueueResult): result is SettlingResult => 'settled' in result;

const isPartial = (result: QueueResult, total: number): result is SettlingResult =>
  isSettling(result) && result.settled.length < total;

const TOPIC_DELETED: Settled = { ok: false, code: 'invalid-token' };

/** Appends the result of an entry to the results of the earlier entries of the same command. */
function join(
  earlier: SettlingResult | undefined,
  result: QueueResult,
  total: number,
): QueueResult {
  if (earlier === undefined) return result;
  if (isSettling(result)) return withSettled(result, [...earlier.settled, ...result.settled]);
  // The queue rejects a later entry only if the topic has been deleted.
  const lost = Array.from({ length: total - earlier.settled.length }, () => TOPIC_DELETED);
  return withSettled(earlier, [...earlier.settled, ...lost]);
}

/** Copies a result without evaluating its lazy properties. */
const withSettled = (result: SettlingResult, settled: readonly Settled[]): SettlingResult =>
  Object.defineProperties({} as SettlingResult, {
    ...Object.getOwnPropertyDescriptors(result),
    settled: { value: settled, enumerable: true },
  });

type Later = Extract<Outcome<QueueResult>, { readonly kind: 'unknown' }>['later'];

/** Returns the outcome for an entry that is in doubt. Its final outcome counts only if it decides the whole command. */
function inDoubt(
  later: Later,
  earlier: SettlingResult | undefined,
  total: number,
): Outcome<QueueResult> {
  if (later === undefined) return { kind: 'unknown' };
  const subscribe = (listener: (outcome: FinalOutcome<QueueResult>) => void): void =>
    later((outcome) => {
      if (outcome.kind === 'refused') return earlier === undefined ? listener(outcome) : undefined;
      const result = join(earlier, outcome.result, total);
      return isPartial(result, total) ? undefined : listener({ ...outcome, result });
    });
  return { kind: 'unknown', later: subscribe };
}
