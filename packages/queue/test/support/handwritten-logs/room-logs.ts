// Logs for the rules of `awaitedRoom` and `closedCalls`.
import { CALLS } from '../families.ts';
import type { Script, Settings } from '../script.ts';
import { APPROVAL, SUSPEND, call, settleChild, signal, step } from '../step-updates.ts';
import { type Logs, forVariants, leaseJob, runTimers } from './variants.ts';

const TOTAL = 6;

function addChildren(t: Script): void {
  const messages = Array.from({ length: TOTAL }, (_, at) => ({ contentType: '', body: `${at}` }));
  const page = { topic: 't', token: t.delivery('job').token, step: CALLS.name, to: 'u' };
  t.run({ kind: 'add-children', ...page, from: 0, messages });
}

const awaitRoom = (t: Script, topic = 'u', bytes = 1) =>
  t.record('job', [], { ...SUSPEND, awaitRoom: [{ topic, bytes }] });

const setClosed = (t: Script, closed: boolean) => t.record('job', [{ ...CALLS, closed }]);

/** Lets the leased job fill topic `u` with its first children. */
function fill(t: Script, limits: Settings['limits'] = { maxMessages: 4 }): void {
  leaseJob(t);
  t.update({ limits }, 'u');
  const children = { topic: 'u', total: TOTAL, settle: false, largestBytes: 1 };
  t.record('job', [{ ...CALLS, children }]);
  addChildren(t);
}

const HOLDING: Settings = { holdsKeysDuringCalls: true, limits: { maxMessages: 3 } };
const KEY_RATE = { concurrency: 1, rate: { limit: 1, periodMs: 3000, burst: 1 }, exceptions: [] };
const BLOCKED = { text: 'last', key: 'k' };

/** Each of these takes the last place in the topic of a job that is about to hold its key. */
const NEIGHBORS: Record<string, (t: Script) => unknown> = {
  'blocked jobs': (t) => t.publish(BLOCKED),
  'a ready job': (t) => t.publish('other'),
  'a running job': (t) => [t.publish('other'), t.receive()],
  'a delayed job': (t) => t.publish({ text: 'other', delayMs: 60_000 }),
  'a paused producer': (t) => t.run({ kind: 'pause-topic', topic: 't', publishing: true }),
  'a live child': (t) => [t.publish(BLOCKED), t.record('job', [call('child')])],
  'a key at its rate': (t) => [
    t.update({ ...HOLDING, keys: KEY_RATE }),
    t.advance(),
    t.publish({ text: 'other', key: 'slow' }),
    t.pop(),
    t.publish({ text: 'other', key: 'slow' }),
  ],
};

export const ROOM_LOGS: Logs = {
  ...forVariants<(t: Script) => unknown>(
    'a wait for room in a topic that',
    {
      'stays full': (t) => runTimers(t, 400_000),
      'gets little room': (t) => settleChild(t, 'ack'),
      'becomes half empty': (t) => [settleChild(t, 'ack'), settleChild(t, 'ack')],
    },
    (t, change) => {
      fill(t);
      awaitRoom(t);
      change(t);
      runTimers(t, 7000);
      t.receive();
    },
  ),
  ...forVariants('a wait for room for a body that', { fits: 3, 'never fits': 9 }, (t, bytes) => {
    fill(t, { maxBytes: 4 });
    awaitRoom(t, 'u', bytes);
    for (let left = 4; left > 0; left -= 1) {
      settleChild(t, 'ack');
      runTimers(t, 3000);
    }
  }),
  'a wait for room in a topic that is deleted'(t) {
    leaseJob(t);
    awaitRoom(t);
    t.run({ kind: 'delete-topic', topic: 'u' });
    runTimers(t, 1000);
  },
  'a wait for room that a signal interrupts'(t) {
    fill(t);
    t.record('job', [APPROVAL]);
    awaitRoom(t);
    signal(t.pass(500));
    t.receive();
    awaitRoom(t);
    runTimers(t, 2000);
  },
  ...forVariants('a key that is held for room beside', NEIGHBORS, (t, addNeighbor) => {
    leaseJob(t, HOLDING);
    t.publish({ text: 'next', key: 'k' });
    addNeighbor(t);
    awaitRoom(t, 't');
    runTimers(t, 1000);
    t.receive(2);
  }),
  'a call that is closed and reopened'(t) {
    fill(t);
    for (const closed of [true, true, false, true]) {
      setClosed(t, closed);
      settleChild(t, 'ack');
      addChildren(t);
    }
  },
  'a failure that is reported for a closed call'(t) {
    fill(t);
    setClosed(t, true);
    settleChild(t, 'reject');
    t.record('job', [{ ...CALLS, failure: { error: '{}', reason: '', isCaught: true } }]);
  },
  'a close of a call whose children are all published'(t) {
    fill(t, { maxMessages: TOTAL });
    setClosed(t, true);
  },
  'a redrive that forgets the race of a closed call'(t) {
    fill(t);
    t.record('job', [step('race'), { ...CALLS, closed: true }]);
    settleChild(t, 'ack');
    t.reject('job');
    t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: 'race' });
    t.advance();
    t.receive();
    addChildren(t);
  },
};
