import assert from 'node:assert/strict';
import { type FollowUp, type NewStep, SCHEDULES_MAX } from '@rrmq/queue/internal';
import { type Script, receiveOf } from './script.ts';

const message = { contentType: 'text/plain', body: 'm' };
const times = <Item>(length: number, item: (at: number) => Item): Item[] =>
  Array.from({ length }, (_, at) => item(at));

function publishFlow(script: Script, size: number, step: (at: number) => Partial<NewStep>): void {
  const plain = { topic: 't', after: [], runAnyway: false, message };
  const steps = times(size, (at) => ({ ...plain, name: `${at}`, ...step(at) }));
  assert(script.run({ kind: 'publish-flow', steps, retentionMs: 0 }).ok);
}

/** Receives up to `max` messages and acks them in one command. */
function ackAll(
  script: Script,
  max: number,
  ack: { result?: string; publish?: FollowUp[] } = {},
): void {
  const result = script.run(receiveOf(max));
  assert(result.ok && result.kind === 'received' && result.deliveries.length > 0);
  const settle = result.deliveries.map(({ token }) => ({ action: 'ack' as const, token, ...ack }));
  script.run({ kind: 'settle', topic: 't', settle });
}

/** Advances until no work is due. */
function catchUp(script: Script): void {
  while ((script.nextDue() ?? Infinity) <= script.at) script.advance();
}

/** Logs that reach the limits on the work of one entry with the features of version 8. */
export const LARGE_JOB_LOGS: Record<string, (script: Script) => void> = {
  'a flow with many dependencies'(script) {
    publishFlow(script, 200, (at) => (at < 100 ? {} : { after: times(100, (each) => each) }));
    ackAll(script, 100);
    catchUp(script);
    ackAll(script, 100);
    catchUp(script);
  },
  'long chains that fail'(script) {
    script.create('u');
    for (const topic of ['t', 'u'])
      publishFlow(script, 600, (at) => ({
        after: at === 0 ? [] : [at - 1],
        topic: at === 0 ? topic : 't',
      }));
    script.receive();
    script.run({ kind: 'delete-topic', topic: 'u' });
    script.reject('m');
    catchUp(script);
    script.run({ kind: 'redrive', topic: 't' });
    ackAll(script, 1);
    script.run({ kind: 'cancel-flow', flow: 1 });
    catchUp(script);
  },
  'more results than one entry may copy'(script) {
    script.update({ retention: { completedMs: 1000, maxBytes: 4_500_000 } });
    script.publish(...times(80, () => 'm'));
    ackAll(script, 80, { result: `"${'x'.repeat(65_000)}"` });
    catchUp(script);
    catchUp(script.pass(1000));
  },
  'follow-ups with too many copies'(script) {
    script.create('source');
    for (const topic of times(50, (at) => `s${at}`)) {
      script.create(topic);
      script.run({ kind: 'subscribe', topic, source: 'source', filter: [], whenFull: 'refuse' });
    }
    script.publish('a', 'b', 'c');
    ackAll(script, 3, { publish: times(100, () => ({ topic: 'source', message })) });
  },
  'one-off schedules at the limit'(script) {
    const { at } = script;
    const once = { topic: 't', timing: { at }, catchUp: true, message, nextAt: at };
    const put = (name: string) => script.run({ kind: 'put-schedule', name, ...once });
    times(SCHEDULES_MAX, (number) => put(`s${number}`));
    const due = { name: 's7', version: 1, dueAt: at, isMissed: false, nextAt: undefined };
    script.run({ kind: 'advance-schedules', due: [due] });
    assert.deepEqual([put('fits').ok, put('does not fit').ok], [true, false]);
  },
};
