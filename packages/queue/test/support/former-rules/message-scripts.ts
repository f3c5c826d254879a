// Scripts for the former rules of commands, messages, schedules and subscriptions.
import { encodeCommand } from '@rrmq/queue';
import { SCHEDULES_MAX } from '@rrmq/queue/internal';
import type { ScheduleTiming } from '../../../src/views/schedule-view.ts';
import { receiveOf } from '../script.ts';
import type { LogScript, RuleScript } from './script-recorder.ts';

const RETAINED = { retention: { maxMessages: 10 } } as const;

function putSchedule(
  t: LogScript,
  name: string,
  topic = 't',
  timing: ScheduleTiming = { everyMs: 1000 },
): void {
  const message = { contentType: '', body: '' };
  t.run({ kind: 'put-schedule', name, topic, timing, catchUp: true, message, nextAt: t.at + 1000 });
}

/** Acks a job of topic `t` with a unique follow-up message, whose dedup ID a ready job in topic `hub` holds. */
function ackWithHeldFollowUp(t: LogScript): void {
  const unique = { dedupId: 'd', job: { dedupUntil: 'finished' } } as const;
  t.publishTo('hub', { text: 'holder', ...unique });
  t.publish('job');
  t.receive();
  const message = { contentType: '', body: 'follow-up', ...unique };
  t.ack('job', { publish: [{ topic: 'hub', message }] });
}

export const MESSAGE_SCRIPTS: readonly RuleScript[] = [
  {
    name: 'acks after the leases have expired',
    version: 24,
    play(t) {
      t.create('t');
      t.create('u', { lateAcks: true });
      t.publish('plain', 'changed');
      t.publishTo('u', ...['a', 'b', 'c'].map((text) => ({ text, key: 'k' })));
      t.receive(2, { leaseMs: 1000 });
      t.receive(3, { topic: 'u', leaseMs: 1000, sameKey: true });
      t.pass(1000).advance();
      t.run({ kind: 'change-message', topic: 't', topicNumber: 1, sequence: 2, priority: 9 });
      for (const text of ['plain', 'changed']) t.ack(text);
      t.receive(1, { topic: 'u' });
      for (const text of ['a', 'c', 'b'])
        t.settle({ action: 'ack', token: t.delivery(text).token }, 'u');
    },
  },
  {
    name: 'a late ack behind a revoked job of its key',
    version: 24,
    play(t) {
      const unique = { text: 'a', key: 'k', dedupId: 'd', job: { dedupUntil: 'started' } } as const;
      t.create('t', { lateAcks: true });
      t.publish(unique, { text: 'b', key: 'k' });
      t.receive(2, { leaseMs: 1000, sameKey: true, prefetch: true });
      t.pass(1000).advance();
      t.publish(unique);
      t.ack('b');
    },
  },
  {
    name: 'a late ack in a prefetched batch of one key',
    version: 25,
    play(t) {
      t.create('t');
      t.publish({ text: 'a', key: 'k' }, { text: 'b', key: 'k' });
      t.receive(2, { leaseMs: 1000, sameKey: true, prefetch: true });
      t.pass(1000).advance();
      t.receive(1);
      t.ack('b');
    },
  },
  {
    name: 'an expired prefetch under a crash limit',
    version: 26,
    play(t) {
      t.create('t', { maxCrashes: 3 });
      t.publish('a');
      t.receive(1, { leaseMs: 1000, prefetch: true });
      t.pass(1000).advance();
      t.receive(1);
    },
  },
  {
    name: 'the dedup IDs of jobs that will never run',
    version: 24,
    play(t) {
      const message = { contentType: '', body: 'step' };
      const steps = [{ name: 'step', topic: 't', after: [], runAnyway: false, message }];
      const identity = { dedupId: 'flow' };
      const flow = { kind: 'publish-flow', steps, retentionMs: 60_000, identity } as const;
      t.create('t');
      t.publish({ text: 'dead', dedupId: 'dead' }, { text: 'canceled', dedupId: 'canceled' });
      t.receive();
      t.reject('dead');
      t.run({ kind: 'remove', topic: 't', topicNumber: 1, sequences: [2], state: 'all' });
      t.publish({ text: 'again', dedupId: 'canceled' });
      t.run(flow);
      t.run({ kind: 'cancel-flow', flow: 1 });
      t.run(flow);
      t.pass(600_000).publish({ text: 'again', dedupId: 'dead' });
    },
  },
  {
    name: 'duplicates of a dead letter within its window',
    version: 27,
    play(t) {
      const message = { contentType: '', body: 'step' };
      const steps = [{ name: 'step', topic: 't', after: [], runAnyway: false, message }];
      const identity = { dedupId: 'flow' };
      const flow = { kind: 'publish-flow', steps, retentionMs: 60_000, identity } as const;
      t.create('t');
      t.publish({ text: 'dead', dedupId: 'dead' });
      t.run(flow);
      t.receive(2);
      t.reject('dead');
      t.reject('step');
      t.publish('other', { text: 'again', dedupId: 'dead' });
      t.run(flow);
    },
  },
  {
    name: 'a follow-up message with the dedup ID of its own job',
    version: 24,
    play(t) {
      t.create('t');
      t.publish({ text: 'job', dedupId: 'd' });
      t.receive();
      const message = { contentType: '', body: 'next', dedupId: 'd' };
      t.ack('job', { publish: [{ topic: 't', message }] });
    },
  },
  {
    name: 'commands that the version does not know',
    version: 5,
    play(t) {
      t.create('t');
      const unknown = encodeCommand({ kind: 'advance' });
      // The second byte is the number of the command.
      unknown.writeUInt8(255, 1);
      t.runBytes(unknown);
      t.limitBudget({ steps: 1 });
    },
  },
  {
    name: 'a pop with an idempotency key',
    version: 3,
    play(t) {
      t.create('t');
      t.publish('one');
      t.run({ kind: 'once', key: 'k', command: { kind: 'pop', topic: 't' } });
    },
  },
  {
    name: 'a paused schedule',
    version: 5,
    play(t) {
      t.create('t');
      putSchedule(t, 's');
      t.run({ kind: 'pause-schedule', name: 's', paused: true, nextAt: undefined, version: 1 });
      putSchedule(t, 's');
    },
  },
  {
    name: 'two long failure reasons',
    version: 6,
    play(t) {
      t.create('t');
      t.publish('one');
      for (const length of [4096, 600]) {
        t.receive();
        t.nack('one', { delayMs: 0, reason: 'x'.repeat(length) });
      }
    },
  },
  {
    name: 'a finished schedule at the limit on schedules',
    version: 7,
    play(t) {
      t.create('t');
      const dueAt = t.at + 1000;
      putSchedule(t, 'once', 't', { at: dueAt });
      const due = [{ name: 'once', version: 1, dueAt, isMissed: false, nextAt: undefined }];
      t.pass(1000).run({ kind: 'advance-schedules', due });
      for (let number = 0; number < SCHEDULES_MAX; number += 1) putSchedule(t, `s${number}`);
    },
  },
  {
    name: 'a failed first delivery',
    version: 8,
    play(t) {
      t.create('t', RETAINED);
      t.publish('job');
      t.receive();
      t.nack('job');
    },
  },
  {
    name: 'a receive with an idempotency key from a topic with retention',
    version: 10,
    play(t) {
      t.create('t', RETAINED);
      t.publish('job');
      t.run({ kind: 'once', key: 'k', command: receiveOf() });
    },
  },
  {
    name: 'a schedule that changes its topic',
    version: 11,
    play(t) {
      for (const topic of ['t', 'u']) {
        t.create(topic);
        putSchedule(t, 's', topic);
      }
    },
  },
  {
    name: 'a completed job with a key and a dedup ID',
    version: 11,
    play(t) {
      t.create('t', RETAINED);
      t.publish({ text: 'job', key: 'k', dedupId: 'd' });
      t.receive();
      t.ack('job');
    },
  },
  {
    name: 'jobs that return with one dedup ID',
    version: 12,
    play(t) {
      t.create('u');
      t.create('t', { deadLetterTo: { topic: 'u', restartTtl: false }, dedupMs: 0, ...RETAINED });
      for (const text of ['older', 'newer']) t.bury({ text, dedupId: 'd' });
      t.run({ kind: 'start-move', topic: 'u' });
      t.advance();
      t.receive(2);
      t.ack('newer');
      t.publish({ text: 'duplicate', dedupId: 'd' });
    },
  },
  {
    name: 'a pattern with a dot in a name',
    version: 12,
    play(t) {
      t.create('t');
      t.create('u');
      const options = { filter: [], whenFull: 'refuse', match: { body: { 'a.b': [1] } } } as const;
      t.run({ kind: 'subscribe', topic: 'u', source: 't', ...options });
      const messages = ['{"a.b":1}', '{"a":{"b":1}}'].map((body) => ({
        contentType: 'application/json',
        body,
      }));
      t.run({ kind: 'publish', topic: 't', producer: undefined, messages });
    },
  },
  {
    name: 'a jump of the clocks before an upgrade',
    version: 12,
    play(t) {
      t.create('t');
      t.clocks({ steppedMs: 86_400_000 });
      t.run({ kind: 'raise-version', version: 13 });
    },
  },
  {
    name: 'a duplicate message',
    version: 14,
    play(t) {
      t.create('t');
      for (const text of ['first', 'second']) t.publish({ text, dedupId: 'd' });
    },
  },
  {
    name: 'a first retry delay above the cap of the topic',
    version: 14,
    play(t) {
      t.create('t');
      t.publish({ text: 'job', job: { initialMs: 100_000 } });
      for (let failures = 0; failures < 2; failures += 1) {
        t.pass(100_000).advance();
        t.receive();
        t.nack('job');
      }
    },
  },
  {
    name: 'a unique follow-up message for a subscriber without copies',
    version: 16,
    play(t) {
      for (const topic of ['t', 'hub', 'u']) t.create(topic);
      const filter = [{ name: 'kind', values: ['other'] }];
      t.run({ kind: 'subscribe', topic: 'u', source: 'hub', filter, whenFull: 'refuse' });
      ackWithHeldFollowUp(t);
    },
  },
  {
    name: 'a unique follow-up message for a subscriber with some copies',
    version: 22,
    play(t) {
      for (const topic of ['t', 'hub', 'u']) t.create(topic);
      const filter = [{ name: 'kind', values: ['other'] }];
      t.run({ kind: 'subscribe', topic: 'u', source: 'hub', filter, whenFull: 'refuse' });
      t.publishTo('hub', { text: 'copied', attributes: [['kind', 'other']] });
      ackWithHeldFollowUp(t);
    },
  },
];
