import assert from 'node:assert/strict';
import { type Command, type Message, type QueueResult, encodeCommand } from '@rrmq/queue';
import { logTime } from '@rrmq/raft';
import { SimRandom } from '@rrmq/raft/testing';
import { openMachine } from './commands.ts';
import { type KeyPlan, playKeyHistory } from './key-history.ts';
import { Life, type LifeEvent } from './life.ts';
import { type Target, portraitOf } from './target.ts';

/** Number of entries between two looks at all messages. Looking more often would keep the caches warm. */
const PORTRAIT_EVERY = 150;

/** A system that plays a history, and what happens to it after each entry. */
export interface Traced {
  readonly target: Target;
  readonly backup?: () => Promise<Buffer[]>;
  readonly afterEntry?: (command: Command, at: number) => Promise<void>;
  /** Returns a state hash to include in the trace. */
  readonly stateHash?: () => number | undefined;
}

/** Plays a history, and returns one line per entry with everything that can be observed after that entry. */
export async function traceOf(plan: KeyPlan, traced: Traced): Promise<string[]> {
  const { target, backup, afterEntry, stateHash } = traced;
  const lines: string[] = [];
  const run = async (command: Command, at: number): Promise<QueueResult> => {
    const result = target.run(command, at);
    // A raise from version 6 to 7 is compared with a repeated raise to version 6, which has a different result.
    const outcome = command.kind === 'raise-version' ? result.ok : plainResult(result);
    const line = `${lines.length + 1} ${command.kind} ${textOf(outcome)}`;
    await afterEntry?.(command, at);
    const seen = (lines.length + 1) % PORTRAIT_EVERY === 0 ? stateOf(target) : countsOf(target);
    lines.push(`${line} ${textOf([seen, stateHash?.()])}`);
    return result;
  };
  await playKeyHistory(plan, { run, nextDue: () => target.nextDue(), ...(backup && { backup }) });
  return [...lines, textOf(stateOf(target))];
}

/** Returns the parts of the portrait that version 6 had, because the checksums come from that version. */
function stateOf(target: Target) {
  const { topics, ...rest } = portraitOf(target);
  const older = topics.map((topic) => ({
    ...topic,
    completed: undefined,
    moves: undefined,
    lost: undefined,
  }));
  return { ...rest, flows: undefined, outputs: undefined, topics: older };
}

const countsOf = (target: Target) => [
  target.nextDue(),
  target.topics().map((topic) => [target.stats(topic), target.available(topic)]),
];

function plainResult(result: QueueResult): unknown {
  if (!result.ok || result.kind !== 'received') return result;
  return [result.topicNumber, result.settled, result.deliveries];
}

/** Describes a value in a way that does not depend on the order of its properties or on how messages are held. */
function textOf(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? '-';
  if (Array.isArray(value)) return `[${value.map((item) => textOf(item)).join(',')}]`;
  if (ArrayBuffer.isView(value)) return Buffer.from(value as Uint8Array).toString('hex');
  if ('body' in value) return textOf(fieldsOf(value as Message));
  const fields = value as Record<string, unknown>;
  const names = Object.keys(fields).filter((name) => fields[name] !== undefined);
  return `{${names
    .toSorted()
    .map((name) => `${name}:${textOf(fields[name])}`)
    .join(',')}}`;
}

function fieldsOf(message: Message): unknown[] {
  const { sequence, key, priority, dedupId, attributes, contentType, body } = message;
  const { publishedAt, expiresAt } = message;
  return [sequence, key, priority, dedupId, attributes, contentType, body, publishedAt, expiresAt];
}

/** The chance of each event after an entry, relative to a seed's rate of events. */
const EVENTS: readonly (readonly [LifeEvent, number])[] = [
  ['flush', 0.15],
  ['slow-flush', 0.15],
  ['failing-commit', 0.04],
  ['failing-sync', 0.04],
  ['crash', 0.01],
  ['kill', 0.01],
  ['reopen', 0.008],
  ['move', 0.004],
];

/**
 * Starts a machine that meets random events, and a follower whose results no caller reads. The seed chooses the events
 * and the sizes of the key caches.
 */
export async function disturbed(
  seed: number,
): Promise<Required<Omit<Traced, 'stateHash'>> & Pick<Life, 'target'>> {
  const random = new SimRandom(seed ^ 0x11fe);
  const life = await Life.begin({ keyCacheBytes: random.pick([0, 0, 20_000, 200_000]) });
  const follower = await openMachine({ keyCacheBytes: random.pick([0, 200_000]) });
  const rate = random.pick([0.3, 1, 1]);
  return {
    target: life.target,
    backup: async () => life.snapshot(),
    async afterEntry(command, at) {
      const { appliedIndex, stateHash } = life.target.machine;
      follower.apply(encodeCommand(command), logTime(at), appliedIndex, false);
      assert.equal(follower.stateHash, stateHash, `the follower diverges at entry ${appliedIndex}`);
      if (random.chance(0.05)) await follower.flush();
      const [event] = EVENTS.find(([, chance]) => random.chance(chance * rate)) ?? [];
      await life.meet(event ?? 'nothing');
    },
  };
}
