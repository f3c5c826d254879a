// Scripts for the former ways of measuring the work of an entry.
import { defaultKeySettings } from '@rrmq/queue/internal';
import { type Text, receiveOf } from '../script.ts';
import { JOB } from '../step-updates.ts';
import type { LogScript, RuleScript } from './script-recorder.ts';

const count = (length: number): number[] => Array.from({ length }, (_, at) => at + 1);

/** Returns messages with distinct texts of one size. */
const sized = (length: number, bytes: number, more: Partial<Exclude<Text, string>> = {}) =>
  count(length).map((number) => ({ text: String(number).padEnd(bytes, 'x'), ...more }));

/** Five of these bodies exceed the initial budget, which a listed command had regardless of `set-budget`. */
const LARGE_BYTES = 1_000_000;

/** The attributes of 300 messages exceed the initial budget. */
const LARGE_ATTRIBUTES = [['a', 'x'.repeat(15_000)]] as const;

/** Creates a topic `t` whose subscriber `full` dead-letters every copy. */
function createFullSubscriber(t: LogScript): void {
  t.create('t');
  t.create('full', { limits: { maxMessages: 1 } });
  t.publishTo('full', 'old');
  t.run({ kind: 'subscribe', topic: 'full', source: 't', filter: [], whenFull: 'dead-letter' });
}

/** Publishes `runs` messages whose copies overflow, and then one that needs an eviction, all in one entry. */
function evictAfterOverflow(t: LogScript, runs: number, message: object): void {
  createFullSubscriber(t);
  t.create('u', { limits: { maxMessages: 1, overflow: 'dead-letter' } });
  t.publishTo('u', 'old');
  const nextAt = t.at + 1;
  for (const name of ['t', 'u']) {
    const schedule = { name, topic: name, timing: { everyMs: 1000 }, catchUp: true, nextAt };
    t.run({
      kind: 'put-schedule',
      ...schedule,
      message: { contentType: '', body: 'run', ...message },
    });
  }
  const due = (name: string, number: number) => {
    const dueAt = nextAt + 1000 * (number - 1);
    return { name, version: 1, dueAt, isMissed: false, nextAt: dueAt + 1000 };
  };
  t.pass(1000 * runs);
  t.run({ kind: 'advance-schedules', due: [...count(runs).map((n) => due('t', n)), due('u', 1)] });
}

export const BUDGET_SCRIPTS: readonly RuleScript[] = [
  {
    name: 'a receive that drops the stored response of another call',
    version: 24,
    play(t) {
      const store = (text: string) => {
        const command = { kind: 'store-response', response: Buffer.from(text) } as const;
        t.run({ kind: 'once', key: 'call', request: Buffer.alloc(16), command });
      };
      t.create('t');
      t.limitBudget({ resultBytes: 0 });
      store('first');
      t.run({ kind: 'once', key: 'worker', command: receiveOf() });
      store('second');
    },
  },
  {
    name: 'a receive of keyed messages with large attributes',
    version: 3,
    play(t) {
      t.create('t');
      for (const number of count(300))
        t.publish({ text: 'keyed', key: `k${number}`, attributes: LARGE_ATTRIBUTES });
      t.receive(300);
    },
  },
  {
    name: 'a redrive of messages with large attributes',
    version: 3,
    play(t) {
      t.create('t');
      t.bury(...sized(300, 3, { attributes: LARGE_ATTRIBUTES }));
      t.run({ kind: 'redrive', topic: 't' });
    },
  },
  {
    name: 'a receive that meets an expired message after large rejections',
    version: 3,
    play(t) {
      t.create('t');
      t.publish(...sized(5, LARGE_BYTES), { text: 'expired', ttlMs: 10 }, 'live');
      const texts = count(5).flatMap(() => t.receive());
      const settle = texts.map(
        (text) => ({ action: 'reject', token: t.delivery(text).token }) as const,
      );
      t.pass(20).receive(1, { settle });
      // The first release stored this message with a checksum of its own, so its snapshot would differ.
      t.ack('live');
    },
  },
  {
    name: 'an eviction after overflowing copies with large attributes',
    version: 5,
    play(t) {
      evictAfterOverflow(t, 300, { attributes: LARGE_ATTRIBUTES });
      // The release of version 5 included the overflowing copies in the stored range of ready sequences, and later
      // releases do not. They deliver the same messages, and their snapshots agree again once the topic is empty.
      t.update({}, 'full');
      t.publishTo('full', 'new');
      for (let left = 3; left > 0; left -= 1) t.run({ kind: 'pop', topic: 'full' });
    },
  },
  {
    name: 'a receive during a recheck of keys',
    version: 6,
    play(t) {
      t.create('t');
      t.publish(...count(8).map((number) => ({ text: `m${number}`, key: `k${number % 4}` })));
      t.receive(3);
      t.limitBudget({ steps: 1 });
      t.update({ keys: { ...defaultKeySettings, concurrency: 2 } });
      t.receive(2);
      t.pop();
      t.advance();
    },
  },
  {
    name: 'an eviction after overflowing copies',
    version: 10,
    play(t) {
      t.limitBudget({ bytes: 100 });
      evictAfterOverflow(t, 2, { body: 'x'.repeat(60) });
    },
  },
  {
    name: 'a redrive of listed large messages',
    version: 10,
    play(t) {
      t.create('t');
      for (const message of sized(6, LARGE_BYTES)) t.bury(message);
      t.run({ kind: 'redrive', topic: 't', sequences: count(6) });
    },
  },
  {
    name: 'a replay and a removal of listed large messages',
    version: 10,
    play(t) {
      t.create('t', { retention: { maxMessages: 10 } });
      for (const message of sized(6, LARGE_BYTES)) {
        t.publish(message);
        t.pop();
      }
      t.run({ kind: 'replay', ...JOB, sequences: count(6) });
      t.run({ kind: 'remove', ...JOB, sequences: count(6), state: 'completed' });
    },
  },
  {
    name: 'a last lease that expires during a purge',
    version: 10,
    play(t) {
      t.create('t', { maxFailures: 1, leaseMs: 1000 });
      t.publish(...sized(1, 60));
      t.receive();
      t.create('u');
      t.publishTo('u', ...sized(20, 30, { delayMs: 60_000 }));
      t.limitBudget({ bytes: 100 });
      t.run({ kind: 'purge', topic: 'u', state: 'delayed' });
      t.pass(2000).advance();
    },
  },
  {
    name: 'a move that meets expired messages',
    version: 10,
    play(t) {
      // An entry skips a limited number of obsolete timers, so the move gets to the messages before their timers do.
      t.create('deleted');
      t.publishTo('deleted', ...sized(100, 1, { ttlMs: 10 }));
      t.publishTo('deleted', ...sized(1000, 1, { ttlMs: 10 }));
      t.create('t', { onExpiry: 'discard' });
      t.create('u');
      t.publish(...sized(6, 60, { ttlMs: 20 }));
      t.run({ kind: 'delete-topic', topic: 'deleted' });
      t.run({ kind: 'start-move', topic: 't', to: 'u' });
      t.limitBudget({ bytes: 100 });
      t.pass(30).advance();
    },
  },
  {
    name: 'skipped steps that return after a redrive',
    version: 10,
    play(t) {
      t.create('t');
      const steps = [0, ...count(6)].map((number) => ({
        name: `s${number}`,
        topic: 't',
        after: number === 0 ? [] : [0],
        runAnyway: false,
        message: { contentType: '', body: number === 0 ? 'first' : 'x'.repeat(60) },
      }));
      t.run({ kind: 'publish-flow', steps, retentionMs: 60_000 });
      t.receive();
      t.reject('first');
      t.advance();
      t.run({ kind: 'redrive', topic: 't', sequences: [1] });
      t.receive();
      t.limitBudget({ bytes: 100 });
      t.ack('first');
      t.advance();
    },
  },
  {
    name: 'acks whose follow-up messages overflow',
    version: 16,
    play(t) {
      createFullSubscriber(t);
      t.create('u');
      t.publishTo('u', 'a', 'b');
      const publish = [{ topic: 't', message: { contentType: '', body: 'x'.repeat(200) } }];
      const settle = t
        .receive(2, { topic: 'u' })
        .map((text) => ({ action: 'ack', token: t.delivery(text).token, publish }) as const);
      t.limitBudget({ bytes: 100 });
      t.run({ kind: 'settle', topic: 'u', settle });
    },
  },
  {
    name: 'the most copies that record a long source',
    version: 16,
    play(t) {
      const source = 's'.repeat(200);
      t.create(source);
      for (const number of count(10)) {
        const topic = `t${number}`;
        t.create(topic);
        const options = { filter: [], whenFull: 'refuse', recordSource: true } as const;
        t.run({ kind: 'subscribe', topic, source, ...options });
      }
      t.publishTo(source, ...sized(600, 1, { attributes: [['a', 'x'.repeat(900)]] }));
    },
  },
];
