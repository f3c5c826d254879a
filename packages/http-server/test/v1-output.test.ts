import { crc32 } from 'node:zlib';
import { describe, expect, it, jest } from '@jest/globals';
import {
  BACKUP_MEDIA_TYPE,
  OUTPUT_BYTES_MAX,
  OUTPUT_EVENT_OVERHEAD_BYTES,
  OUTPUT_VALUE_BYTES_MAX,
} from '@rrmq/contract';
import { EventStream } from '../src/wire/event-stream.ts';
import { EventClient } from './support/event-client.ts';
import { JOB, JobCalls, type Json, RUN } from './support/job-calls.ts';
import { until } from './support/node-under-test.ts';
import { FAILED, leaseNew, readField } from './support/step-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const SHIPPED = { name: 'ship', kind: 'run' };
const inShip = (value: string) => ({ step: 'ship', value });

async function append(
  t: JobCalls,
  token: string,
  offset: number,
  events: readonly (object | string)[],
) {
  const job = {
    token,
    offset,
    events: events.map((value) => (typeof value === 'string' ? { value } : value)),
  };
  const { jobs, code } = await t.send('POST', 'topics/orders/output', { jobs: [job] });
  return code ?? (jobs as Json[])[0]?.['status'];
}

const open = (t: JobCalls, query = '', head?: object, job = JOB) =>
  EventClient.open(t.node.port, `/v1/${job}/output${query}`, head);

async function readAll(stream: EventClient): Promise<Json[]> {
  await until(() => stream.isOver);
  return stream.events.slice(1).map(({ type, data }) => ({ ...(JSON.parse(data) as Json), type }));
}

/** Describes a value as `value@section.attempt`, and any other event by its type and its main field. */
const summarize = ({ type, value, section, attempt, state, code }: Json): string =>
  type === 'output'
    ? `${String(value).slice(0, 9)}@${Number(section)}.${Number(attempt)}`
    : [type, section ?? state ?? code].join(' ').trim();

const transcriptOf = async (stream: EventClient) =>
  (await readAll(stream)).map(summarize).join(', ');
const transcript = async (t: JobCalls, head?: object) =>
  transcriptOf(await open(t, '?follow=false', head));

async function retry(t: JobCalls, token: string): Promise<string> {
  await t.settle('nack', token, { delayMs: 0 });
  return t.lease();
}

describe('appending output', () => {
  it('stores each event once, and only under a lease', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    expect(await append(t, token, 1, ['b'])).toBe('offset-gap');
    expect(await append(t, token, 0, ['a', 'b'])).toBe('stored');
    expect(await append(t, token, 0, ['a'])).toBe('stored');
    expect(await append(t, token, 1, ['b', 'c'])).toBe('stored');
    const next = await retry(t, token);
    expect(await append(t, token, 3, ['late'])).toBe('lease-lost');
    await t.ok('DELETE', JOB);
    expect(await append(t, next, 0, ['late'])).toBe('cancelled');
    expect(await transcript(t)).toBe('a@1.1, b@1.1, c@1.1, done removed');
  });

  it.each([
    {},
    { restart: true },
    { value: 1, dropped: true },
    { ...inShip('a'), restart: true },
    { value: 'x'.repeat(OUTPUT_VALUE_BYTES_MAX) },
  ])('rejects invalid event %# without storing the others', async (event) => {
    await using t = await JobCalls.start();
    expect(await append(t, await leaseNew(t), 0, ['a', event])).toBe('invalid-body');
    expect(await transcript(t)).toBe('done');
  });

  it('keeps the bytes of a value, except for line breaks between its tokens', async () => {
    await using t = await JobCalls.start();
    const events = '[{"value":[9007199254740993,\r\n"é\\n"]},{"value":null}]';
    const body = `{"jobs":[{"token":"${await leaseNew(t)}","offset":0,"events":${events}}]}`;
    await t.ok('POST', 'topics/orders/output', body, { 'Content-Type': 'application/json' });
    using stream = await open(t, '?follow=false');
    expect((await readAll(stream))[1]).toMatchObject({ value: null });
    expect(stream.events[1]?.data).toContain('"value":[9007199254740993,  "é\\n"]');
  });

  it('spreads a request with many steps over several entries', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const events = Array.from({ length: 1000 }, (_, value) => ({ step: `s${value % 7}`, value }));
    const before = t.node.group.effects.length;
    expect(await append(t, token, 0, events)).toBe('stored');
    expect(t.node.group.effects.length - before).toBeGreaterThan(2);
    expect(await readAll(await open(t, '?follow=false'))).toMatchObject([...events, {}]);
  });

  it('ends the output at its limit, without failing the job', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const large = 'x'.repeat(OUTPUT_BYTES_MAX / 8 - OUTPUT_EVENT_OVERHEAD_BYTES - 2);
    for (let at = 0; at < 8; at += 1) expect(await append(t, token, at, [large])).toBe('stored');
    expect(await append(t, token, 8, ['a', 'b'])).toBe('full');
    await t.settle('ack', token);
    expect(await transcript(t)).toBe(`${'xxxxxxxxx@1.1, '.repeat(8)}truncated, done completed`);
    expect(await t.get(JOB)).toMatchObject({
      output: { bytes: OUTPUT_BYTES_MAX, truncated: true },
    });
  });

  it('drops values visibly while the disks are full', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    t.node.group.behaviour = 'disk-full';
    expect(await append(t, token, 0, ['a', 'b'])).toBe('disk-full');
    t.node.group.behaviour = 'commit';
    expect(await append(t, token, 2, ['c', { dropped: true }])).toBe('stored');
    expect(await transcript(t)).toBe('truncated, c@1.1, truncated, done');
  });

  it('lists the job as a flow only once it has a step', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await append(t, token, 0, ['a']);
    expect(await t.get('flows?includeJobs=true')).toMatchObject({ flows: [] });
    await append(t, token, 1, [inShip('b')]);
    expect(await t.get('flows?includeJobs=true')).toMatchObject({ flows: [{}] });
    expect(await readField(t, 'phase')).toEqual({ ship: 'running' });
    await t.record(token, [{ ...SHIPPED, started: true, after: 0 }]);
    expect(await readField(t, 'after')).toEqual({ ship: 0 });
  });
});

describe('the output of a handler and of its running step', () => {
  it.each<[string, (t: JobCalls, token: string) => Promise<unknown>, string]>([
    [
      'a failure alone',
      (t, token) => t.record(token, [FAILED]).then(() => retry(t, token)),
      'done',
    ],
    [
      'a retry that emits',
      async (t, token) => append(t, await retry(t, token), 0, ['c', inShip('d')]),
      'superseded 1, c@3.2, superseded 2, d@4.2, done',
    ],
    [
      'a silent retry that records the step',
      async (t, token) => t.record(await retry(t, token), [SHIPPED]),
      'superseded 1, superseded 2, done',
    ],
    [
      'a silent retry that acks',
      async (t, token) => t.settle('ack', await retry(t, token)),
      'superseded 1, done completed',
    ],
    [
      'a retry of only the step',
      (t, token) => t.record(token, [FAILED]).then(() => append(t, token, 2, [inShip('c')])),
      'superseded 2, c@3.2, done',
    ],
    [
      'a restart',
      (t, token) => append(t, token, 2, [{ step: 'ship', restart: true }, inShip('c')]),
      'superseded 2, c@3.2, done',
    ],
    [
      'another recorded step',
      (t, token) => t.record(token, [RUN]).then(() => append(t, token, 2, ['c', inShip('d')])),
      'c@3.1, d@2.1, done',
    ],
    [
      'a resume',
      async (t, token) => {
        await t.record(token, [SHIPPED]);
        await t.settle('ack', await retry(t, token));
      },
      'done completed',
    ],
    [
      'a redrive from the step',
      async (t, token) => {
        await t.record(token, [SHIPPED]);
        await t.settle('reject', token);
        await t.redrive({ ids: ['1-1'], fromStep: 'ship' });
      },
      'superseded 2, done',
    ],
  ])('continues correctly after %s', async (_, act, expected) => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await append(t, token, 0, ['a', inShip('b')]);
    await act(t, token);
    expect(await transcript(t)).toBe(`a@1.1, b@2.1, ${expected}`);
  });

  it('has checksums only for the confirmed values of the handler', async () => {
    await using t = await JobCalls.start();
    const first = await leaseNew(t);
    await append(t, first, 0, ['superseded']);
    const token = await retry(t, first);
    const kept = ['a', 'x'.repeat(3000), 'a'];
    await append(t, token, 0, [...kept, inShip('b')]);
    await t.record(token, [SHIPPED]);
    await append(t, token, 4, ['unconfirmed']);
    expect(await t.get(`${JOB}/output/checksums`)).toEqual({
      checksums: kept.map((value) => crc32(JSON.stringify(value))),
    });
  });
});

describe('a reader', () => {
  it('gets each value when it is stored, and can finish for a minute after a job without retention', async () => {
    await using t = await JobCalls.start({ retention: null });
    await t.publish();
    using stream = await open(t);
    expect(await stream.next()).toEqual({ event: 'job', id: '1-1' });
    const token = await t.lease();
    await append(t, token, 0, ['a']);
    const cursor = String((await stream.next())['cursor']);
    await append(t, token, 1, ['b']);
    await t.settle('ack', token);
    expect(await transcriptOf(stream)).toBe('a@1.1, b@1.1, done completed');
    await t.advance(59_999);
    expect(await transcript(t)).toBe('a@1.1, b@1.1, done completed');
    expect(await transcript(t, { 'Last-Event-ID': cursor })).toBe('b@1.1, done completed');
    for (const _ of [1, 2]) {
      await t.advance(1);
      for (const query of ['', `?after=${cursor}`])
        expect(await t.state(`${JOB}/output${query}`)).toBe('unknown-message');
    }
  });

  it.each([[[]], [[RUN]]])('ends with a silent job that has the steps %j', async (steps) => {
    await using t = await JobCalls.start({ retention: null });
    const token = await leaseNew(t);
    if (steps.length > 0) await t.record(token, steps);
    using stream = await open(t);
    await t.settle('ack', token);
    expect([await transcriptOf(stream), await transcript(t)]).toEqual([
      'done completed',
      'done completed',
    ]);
  });

  it('continues after any cursor, and stays with its job when the dedup ID is reused', async () => {
    await using t = await JobCalls.start({ retention: null });
    t.options = { dedupId: 'd', dedupUntil: 'finished' };
    const token = await leaseNew(t);
    await append(
      t,
      token,
      0,
      Array.from({ length: 7 }, (_, at) => String(at).repeat(700)),
    );
    await t.settle('ack', token);
    await t.publish();
    const all = await readAll(await open(t));
    for (const [at, { cursor }] of all.slice(0, -1).entries()) {
      const query = `?after=${String(cursor)}`;
      expect(await readAll(await open(t, query, {}, 'topics/orders/messages/dedup:d'))).toEqual(
        all.slice(at + 1),
      );
      for (const other of ['orders/messages/1-2', 'mails/messages/1-1', 'mails/messages/dedup:d'])
        expect(await t.state(`topics/${other}/output${query}`)).toBe('stale-cursor');
    }
  });

  it('needs a new cursor after a restore, which then stays valid', async () => {
    await using t = await JobCalls.start();
    await append(t, await leaseNew(t), 0, ['a', 'b']);
    const readCursor = async () => ({
      'Last-Event-ID': (await readAll(await open(t, '?follow=false')))[0]?.['cursor'],
    });
    const before = await readCursor();
    const { group, port } = t.node;
    await group.machine.flush();
    group.backup = group.machine.openSnapshot().chunks();
    const backup = await (await fetch(`http://127.0.0.1:${port}/v1/backup`)).arrayBuffer();
    await t.replaceNode();
    t.node.group.appliesRestores = true;
    await t.ok('POST', 'backup', Buffer.from(backup), { 'Content-Type': BACKUP_MEDIA_TYPE });
    await t.ok('POST', 'backup/resume');
    expect(await t.state(`${JOB}/output`, before)).toBe('stale-cursor');
    const after = await readCursor();
    await leaseNew(t);
    expect(await transcript(t, after)).toBe('b@1.1, done');
  });

  it('needs the scope of a dead-letter topic only for the values of its handler', async () => {
    await using t = await JobCalls.start({ deadLetterTo: { topic: 'failed' } });
    const scoped = await bearerOf(t.node, 'receive:orders');
    const token = await leaseNew(t);
    await append(t, token, 0, ['a']);
    await t.settle('reject', token);
    const job = { token: await t.lease('failed'), offset: 0, events: [{ value: 'secret' }] };
    await t.send('POST', 'topics/failed/output', { jobs: [job] });
    expect(await transcript(t, scoped)).toBe('a@1.1, done dead');
    expect(await transcript(t)).toBe('a@1.1, secret@2.1, done dead');
  });

  it('is disconnected when its job moves out of its scope', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await append(t, token, 0, ['a']);
    await t.settle('release', token);
    using stream = await open(t, '', await bearerOf(t.node, 'receive:orders'));
    await t.ok('POST', 'topics/orders/moves', { to: 'mails' });
    expect(await stream.end()).toMatchObject({ code: 'forbidden' });
  });

  it('that stalls has at most one page queued, and then gets everything', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    using stream = await open(t);
    stream.response.pause();
    const writes = jest.spyOn(EventStream.prototype, 'write');
    const values = Array.from({ length: 100 }, () => 'x'.repeat(10_000));
    for (let at = 0; at < 8; at += 1) await append(t, token, at * 100, values);
    await t.settle('ack', token);
    const [events] = writes.mock.contexts as EventStream[];
    writes.mockRestore();
    expect(events?.backlogBytes).toBeLessThan(32_768);
    stream.response.resume();
    expect(await readAll(stream)).toHaveLength(801);
  });
});
