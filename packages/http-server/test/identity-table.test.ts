// Checks each cell of the table under "Job identity" in docs/reference/semantics/jobs.md. A check is selected by the text of
// its cell, so a new row, a new column or a changed claim fails until it has a check.
import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { BACKUP_MEDIA_TYPE } from '@rrmq/contract';
import { EventClient } from './support/event-client.ts';
import { CALL, JOB, JobCalls, type Json, RUN, SLEEP } from './support/job-calls.ts';
import { json } from './support/v1-topic-calls.ts';

const page = readFileSync(
  new URL('../../../docs/reference/semantics/jobs.md', import.meta.url),
  'utf8',
);
const section = page.split('\n## ').find((text) => text.startsWith('Job identity\n')) ?? '';
const [header = [], , ...rows] = section
  .split('\n')
  .filter((line) => line.startsWith('|'))
  .map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
const cells = rows.flatMap(([operation = '', ...claims]) =>
  claims.map((claim, at) => ({ operation, column: header[at + 1] ?? '', claim })),
);

const HOUR_MS = 3_600_000;
const TTL_MS = 10 * HOUR_MS;
const TARGET_TTL_MS = 20 * HOUR_MS;
const FLOW = 'flows/flow-1';
const COPY = 'topics/orders/messages/1-2';
/** The topic `failed` is the target of every redrive and move. */
const MOVED = 'topics/failed/messages/3-1';

const UNIQUE = { dedupId: 'order-7', dedupUntil: 'finished' };
const DEBOUNCED = { ...UNIQUE, dedupUntil: 'started', onDuplicate: 'replace' };

const rejectAll = (t: JobCalls) =>
  t.ok('POST', 'topics/orders/bulk', { action: 'reject', state: 'all', reason: 'card declined' });
const timeIn = (t: JobCalls, ms: number): string => new Date(t.node.group.nowMs + ms).toISOString();

/** Each operation acts on the job `1-1`, which is not leased. */
const OPERATIONS: Readonly<Record<string, (t: JobCalls) => Promise<unknown>>> = {
  async Redrive(t) {
    await rejectAll(t);
    await t.redrive({ to: 'failed' });
  },
  async Replay(t) {
    await t.complete('first');
    await t.ok('POST', `${JOB}/replay`, {});
  },
  async 'Move to a dead-letter topic'(t) {
    await t.ok('PATCH', 'topics/orders', { deadLetterTo: { topic: 'failed', restartTtl: true } });
    await t.fail();
  },
  async 'Copy of a dead letter'(t) {
    await t.ok('PATCH', 'topics/orders', { copyDeadTo: { topic: 'failed' } });
    await rejectAll(t);
  },
  'Move task': (t) => t.ok('POST', 'topics/orders/moves', { to: 'failed' }),
  Change: (t) => t.ok('PATCH', JOB, { body: 'changed', priority: 7 }),
  async 'Update under a lease'(t) {
    const token = await t.lease();
    await t.ok('POST', 'topics/orders/update', { token, body: 'changed', priority: 7 });
    await t.settle('release', token);
  },
  Replacement: (t) => t.publish({ ...DEBOUNCED, body: 'latest' }),
  async 'Crash below `maxCrashes`'(t) {
    await t.ok('PATCH', 'topics/orders', { maxFailures: 1, maxCrashes: 2 });
    await t.lease();
    await t.advance(HOUR_MS);
  },
  Cancel: (t) => t.ok('DELETE', JOB),
  Purge: (t) => t.ok('POST', 'topics/orders/purge', {}),
  Expiry: (t) => t.advance(HOUR_MS + TTL_MS),
  async 'Removal by `deadRetention`'(t) {
    await t.ok('PATCH', 'topics/orders', { deadRetention: { maxMessages: 0 } });
    await rejectAll(t);
    // One entry removes the dead letter, and the next one cleans up after it.
    await t.advance(0);
  },
  'Topic deletion': (t) => t.ok('DELETE', 'topics/orders'),
  async Restore(t) {
    const { group, port } = t.node;
    await group.machine.flush();
    group.backup = group.machine.openSnapshot().chunks();
    const backup = await (await fetch(`http://127.0.0.1:${port}/v1/backup`)).arrayBuffer();
    await t.replaceNode();
    t.node.group.appliesRestores = true;
    await t.advance(1000);
    await t.ok('POST', 'backup', Buffer.from(backup), { 'Content-Type': BACKUP_MEDIA_TYPE });
    await t.ok('POST', 'backup/resume');
  },
};

/** Publishes a flow in which the job is ready, between a completed step and a waiting one. */
async function publishFlow(t: JobCalls): Promise<void> {
  const messages = [
    { name: 'before', topic: 'mails', body: 1 },
    { name: 'job', topic: 'orders', body: 'order', after: ['before'] },
    { name: 'after', topic: 'mails', body: 3, after: ['job'] },
  ];
  await t.ok('POST', 'flows', { messages });
  await t.complete('input', 'mails');
}

/** Gives the job a completed step, a running child and a signal. Returns the list of its steps. */
async function recordSteps(t: JobCalls): Promise<Json> {
  const token = await t.lease();
  await t.record(token, [RUN, CALL]);
  await t.settle('release', token);
  await t.ok('POST', `${JOB}/signals`, { name: 'approved', payload: 'yes' });
  const list = await t.get(`${JOB}/steps`);
  expect(list).toMatchObject({ steps: [{ result: 12 }, { state: 'pending' }, { result: 'yes' }] });
  return list;
}

/** Acks the job in whichever topic holds it. */
async function completeJob(t: JobCalls): Promise<void> {
  const { topic = 'orders' } = await t.get(JOB);
  await t.complete('done', String(topic));
}

type Check = (t: JobCalls, operate: () => Promise<unknown>, operation: string) => Promise<void>;

const keepsId: Check = async (t, operate) => {
  await operate();
  const { id, originalId } = await t.get(JOB);
  expect([id, originalId]).toEqual(['1-1', undefined]);
};

const ID_CHECKS: Readonly<Record<string, Check>> = {
  async 'Follows the job'(t, operate) {
    await operate();
    expect(await t.get(JOB)).toMatchObject({
      id: '1-1',
      originalId: '1-1',
      topic: 'failed',
      body: 'order',
    });
    expect(await t.get('topics/failed/messages/1-1')).toMatchObject({ id: '1-1', sequence: 1 });
    await t.ok('DELETE', JOB);
    expect(await t.state(MOVED)).toBe('unknown-message');
  },
  async 'Stays with the original'(t, operate) {
    await operate();
    expect(await t.get(JOB)).toMatchObject({ id: '1-1', state: 'completed' });
    const { state, originalId } = await t.get(COPY);
    expect([state, originalId]).toEqual(['ready', undefined]);
  },
  async 'Stays with the dead letter'(t, operate) {
    await operate();
    expect(await t.get(JOB)).toMatchObject({ id: '1-1', state: 'dead' });
    const { origin, originalId } = await t.get(MOVED);
    expect([origin, originalId]).toMatchObject([{ id: '1-1', copy: true }, undefined]);
  },
  Unchanged: keepsId,
  async 'Has the new content'(t, operate) {
    await operate();
    expect(await t.get(JOB)).toMatchObject({ id: '1-1', body: 'latest' });
  },
  async 'Stops working'(t, operate) {
    await operate();
    await t.ok('PUT', 'topics/orders', {});
    await t.publish();
    expect(await t.state(JOB)).toBe('unknown-message');
  },
  async 'Works while there is a dead letter'(t, operate) {
    await operate();
    expect(await t.state(JOB)).toBe('dead');
    await t.ok('POST', 'topics/orders/purge', { state: 'dead' });
    expect(await t.state(JOB)).toBe('unknown-message');
  },
  async 'Works as in the backup'(t, operate) {
    await t.ok('POST', 'topics/orders/moves', { to: 'failed' });
    await operate();
    expect(await t.get(JOB)).toMatchObject({
      id: '1-1',
      topic: 'failed',
      redrives: 1,
      body: 'order',
    });
  },
};

const neverRuns: Check = async (t, operate) => {
  await operate();
  await t.ok('PUT', 'topics/orders', {});
  await t.advance(HOUR_MS);
  expect(await t.receive()).toBeUndefined();
};

/** The job starts with a delay of one hour. */
const TIMING_CHECKS: Readonly<Record<string, Check>> = {
  async "Keeps a delay that was not served, and gets the target's TTL"(t, operate) {
    const times = { until: timeIn(t, HOUR_MS), expiresAt: timeIn(t, HOUR_MS + TARGET_TTL_MS) };
    await t.advance(1000);
    await operate();
    expect(await t.get(MOVED)).toMatchObject({ state: 'delayed', ...times });
  },
  async 'The copy is ready at once'(t, operate) {
    await t.advance(HOUR_MS);
    await operate();
    expect(await t.state(COPY)).toBe('ready');
  },
  async "Ready at once, with the target's TTL"(t, operate) {
    await t.advance(HOUR_MS);
    await operate();
    expect(await t.get(MOVED)).toMatchObject({
      state: 'ready',
      expiresAt: timeIn(t, TARGET_TTL_MS),
    });
  },
  async 'Unchanged, unless you set it'(t, operate) {
    const times = { until: timeIn(t, HOUR_MS), expiresAt: timeIn(t, HOUR_MS + TTL_MS) };
    await t.advance(1000);
    await operate();
    expect(await t.get(JOB)).toMatchObject(times);
    await t.ok('PATCH', JOB, { delayMs: 5000 });
    expect(await t.get(JOB)).toMatchObject({ ...times, until: timeIn(t, 5000) });
  },
  async "The copy is ready at once, without the job's TTL"(t, operate) {
    await t.ok('PATCH', 'topics/failed', { ttlMs: null });
    await operate();
    const { state, expiresAt } = await t.get(MOVED);
    expect([state, expiresAt]).toEqual(['ready', undefined]);
  },
  async 'Keeps its TTL'(t, operate) {
    const expiresAt = timeIn(t, HOUR_MS + TTL_MS);
    await t.advance(HOUR_MS);
    await operate();
    expect(await t.get(JOB)).toMatchObject({ state: 'ready', expiresAt });
  },
  async 'Takes the new delay and TTL'(t, operate) {
    await t.advance(1000);
    await operate();
    expect(await t.get(JOB)).toMatchObject({ state: 'ready', expiresAt: timeIn(t, TTL_MS) });
  },
  'The job never runs': neverRuns,
  'The job does not run': neverRuns,
  async 'Keeps its times'(t, operate) {
    const times = { until: timeIn(t, HOUR_MS), expiresAt: timeIn(t, HOUR_MS + TTL_MS) };
    const wakesAtMs = t.node.group.nowMs + SLEEP.sleepMs;
    await t.publish();
    await t.record(await t.lease(), [SLEEP], { suspend: true });
    await operate();
    expect(await t.get(JOB)).toMatchObject(times);
    await t.advance(wakesAtMs - 1 - t.node.group.nowMs);
    expect(await t.receive()).toBeUndefined();
    await t.advance(1);
    expect(await t.receive()).toMatchObject({ id: '1-2' });
  },
};

const flowContinues =
  (topic: string): Check =>
  async (t, operate) => {
    await operate();
    expect(await t.get(FLOW)).toMatchObject({
      state: 'running',
      steps: [{}, { topic, state: 'ready' }, {}],
    });
    await completeJob(t);
    await t.complete(3, 'mails');
    expect(await t.state(FLOW)).toBe('completed');
  };

const flowEnds =
  (state: string): Check =>
  async (t, operate) => {
    await operate();
    expect(await t.state(FLOW)).toBe(state);
  };

const FLOW_CHECKS: Readonly<Record<string, Check>> = {
  'Runs again': flowContinues('failed'),
  'Follows the step': flowContinues('failed'),
  Continues: flowContinues('orders'),
  async Unchanged(t, operate, operation) {
    if (operation !== 'Replay') return flowContinues('orders')(t, operate, operation);
    await operate();
    const flow = await t.get(FLOW);
    expect(flow).toMatchObject({
      size: 3,
      steps: [{}, { id: '1-1', state: 'completed' }, { state: 'ready' }],
    });
    await t.fail();
    return expect(await t.get(FLOW)).toEqual(flow);
  },
  async 'A step is not moved'(t, operate) {
    await operate();
    expect(await t.get(FLOW)).toMatchObject({ steps: [{}, { id: '1-1', state: 'dead' }, {}] });
    expect(await t.receive('failed')).toBeUndefined();
  },
  async 'A step is never replaced'(t, operate) {
    await operate();
    expect(await t.get(JOB)).toMatchObject({ body: 'order', flow: { step: 'job' } });
    const messages = [{ name: 'job', topic: 'orders', body: 1, dedupUntil: 'started' }];
    expect(await t.send('POST', 'flows', { messages })).toMatchObject({ code: 'invalid-body' });
  },
  'Ends as `cancelled`': flowEnds('cancelled'),
  'Ends as `failed`': flowEnds('failed'),
};

async function expectStepsDeleted(t: JobCalls): Promise<void> {
  expect(await t.get(`${JOB}/steps`)).toMatchObject({ status: 404 });
  expect(await t.state(FLOW)).toBe('unknown-flow');
  expect(await t.get('topics/mails')).toMatchObject({ stats: { published: 1, ready: 0, dead: 0 } });
}

const keepsSteps: Check = async (t, operate) => {
  await t.publish();
  const steps = await recordSteps(t);
  await operate();
  const { deadLetterTopic, ...after } = await t.get(`${JOB}/steps`);
  // A restore starts a new history, and the steps follow the job into every topic but a dead-letter topic.
  const hasLeft = (await t.get(JOB))['topic'] === 'failed';
  const recordedIn = hasLeft && deadLetterTopic === undefined ? 'failed' : 'orders';
  const kept = (steps['steps'] as object[]).map((step) =>
    'recordedIn' in step ? { ...step, recordedIn } : step,
  );
  expect(after).toEqual({ ...steps, steps: kept, history: expect.any(String) });
};

const RESULT_CHECKS: Readonly<Record<string, Check>> = {
  Kept: keepsSteps,
  async 'The copy reads its dependencies, and has no steps'(t, operate) {
    await publishFlow(t);
    const steps = await recordSteps(t);
    await operate();
    expect(await t.get(`${COPY}/dependencies`)).toMatchObject({
      dependencies: [{ result: 'input' }],
    });
    expect(await t.get(`${COPY}/steps`)).toMatchObject({ steps: [] });
    expect(await t.get(`${JOB}/steps`)).toEqual(steps);
  },
  async 'Kept, and the copy has none'(t, operate, operation) {
    await keepsSteps(t, operate, operation);
    expect(await t.get(`${MOVED}/steps`)).toMatchObject({ steps: [] });
  },
  async 'A job with steps is not replaced'(t, operate, operation) {
    await keepsSteps(t, operate, operation);
    expect([await t.get(JOB), await t.get(COPY)]).toMatchObject([
      { body: 'order' },
      { body: 'latest' },
    ]);
  },
  async 'Deleted, and children are cancelled'(t, operate) {
    await t.publish();
    await recordSteps(t);
    await operate();
    await expectStepsDeleted(t);
  },
  async 'A job with a completed step does not expire'(t, operate, operation) {
    await keepsSteps(t, operate, operation);
    expect(await t.state(JOB)).toBe('ready');
  },
};

/** Checks a wait that starts before the operation, and one that starts after it. */
const waitersGet =
  (outcomes: Readonly<Record<string, Json>>): Check =>
  async (t, operate, operation) => {
    const { outcome } = await t.wait(JOB);
    await operate();
    expect([await outcome, await t.get(`${JOB}?waitMs=0`)]).toMatchObject([
      outcomes[operation],
      outcomes[operation],
    ] as Json[]);
  };

const newWaitsSucceed: Check = async (t, operate) => {
  await operate();
  const { outcome } = await t.wait(JOB);
  await completeJob(t);
  expect(await outcome).toMatchObject({ state: 'completed', result: 'done' });
};

const removedAs = (cause: string): Json => ({
  code: 'unknown-message',
  detail: expect.stringContaining(cause),
});

const WAITER_CHECKS: Readonly<Record<string, Check>> = {
  'New waits get the new outcome': newWaitsSucceed,
  'New waits get the outcome': newWaitsSucceed,
  "Get the original's result": waitersGet({ Replay: { result: 'first' } }),
  // The SDKs raise `JobFailed` for a dead job.
  'Get `JobFailed` with the reason': waitersGet({
    'Move to a dead-letter topic': { state: 'dead', history: [{ reason: 'card declined' }] },
    'Copy of a dead letter': { state: 'dead', history: [{ reason: 'card declined' }] },
    Expiry: { state: 'dead', death: { reason: 'expired' } },
    'Removal by `deadRetention`': { state: 'dead', history: [{ reason: 'card declined' }] },
  }),
  async 'Keep waiting'(t, operate) {
    const { outcome } = await t.wait(JOB);
    await operate();
    await completeJob(t);
    expect(await outcome).toMatchObject({ state: 'completed', result: 'done' });
  },
  'Get `unknown-message` with the cause': waitersGet({
    Cancel: removedAs('was cancelled'),
    Purge: removedAs('was purged'),
  }),
  'Get `unknown-topic`': waitersGet({ 'Topic deletion': { code: 'unknown-topic' } }),
};

const dedupIdIs =
  (state: 'free' | 'taken'): Check =>
  async (t, operate) => {
    await operate();
    await t.ok('PUT', 'topics/orders', {});
    expect(await t.publish(UNIQUE)).toMatchObject({ messages: [{ duplicate: state === 'taken' }] });
  };

const DEDUP_CHECKS: Readonly<Record<string, Check>> = {
  Free: dedupIdIs('free'),
  Taken: dedupIdIs('taken'),
  async 'Taken again in the original topic'(t, operate, operation) {
    await dedupIdIs('free')(t, operate, operation);
    await dedupIdIs('taken')(t, () => rejectAll(t).then(() => t.redrive()), operation);
  },
};

/** Returns the values of a job's output, or else the error code. */
async function readOutput(t: JobCalls, job = JOB, cursor?: string): Promise<unknown> {
  const query = cursor === undefined ? '' : `&after=${cursor}`;
  const { status, text } = await t.node.call('GET', `/v1/${job}/output?follow=false${query}`);
  if (status !== 200) return json(text)['code'];
  return [...text.matchAll(/^data: (.+)$/gm)].flatMap(([, data = '']) => json(data)['value'] ?? []);
}

/** How the stream of a connected reader ends. After any other operation, the reader stays until the job completes. */
const READER_ENDINGS: Readonly<Record<string, string>> = {
  Redrive: 'dead',
  Replay: 'completed',
  'Move to a dead-letter topic': 'dead',
  'Copy of a dead letter': 'dead',
  Cancel: 'removed',
  Purge: 'removed',
  Expiry: 'dead',
  'Expiry without a dead letter': 'removed',
  'Removal by `deadRetention`': 'dead',
  'Removal by `retention`': 'completed',
  'Topic deletion': 'unknown-topic',
  Restore: 'shutting-down',
};

type OutputCheck = (t: JobCalls, cursor: string) => Promise<unknown>;

/** Lets the job emit two values before the operation, while a reader is connected. The checks get the first cursor. */
const withOutput =
  (...checks: OutputCheck[]): Check =>
  async (t, operate, operation) => {
    using reader = await EventClient.open(t.node.port, `/v1/${JOB}/output`);
    const token = await t.lease();
    await t.emit(token, ['a', 'b']);
    await t.settle('release', token);
    await reader.next();
    const { cursor } = await reader.next();
    await operate();
    for (const check of checks) await check(t, String(cursor));
    const ending = READER_ENDINGS[operation];
    if (ending === undefined) await completeJob(t);
    let last = await reader.next();
    expect(last).toMatchObject({ value: 'b' });
    while ('cursor' in last) last = await reader.next();
    expect(last['state'] ?? last['code']).toBe(ending ?? 'completed');
  };

const keepsOutput: OutputCheck = async (t, cursor) => {
  await t.advance(HOUR_MS);
  expect([await readOutput(t), await readOutput(t, JOB, cursor)]).toEqual([['a', 'b'], ['b']]);
};

const deletesOutput: OutputCheck = async (t, cursor) => {
  await t.advance(59_000);
  expect(await readOutput(t, JOB, cursor)).toEqual(['b']);
  await t.advance(2000);
  expect([await readOutput(t), await readOutput(t, JOB, cursor)]).toEqual([
    'unknown-message',
    'unknown-message',
  ]);
};

const hasNoOutput =
  (job: string): OutputCheck =>
  async (t, cursor) =>
    expect([await readOutput(t, job), await readOutput(t, job, cursor)]).toEqual([
      [],
      'stale-cursor',
    ]);

const purgeDead = (t: JobCalls) => t.ok('POST', 'topics/orders/purge', { state: 'dead' });

const losesOutputWithTopic: OutputCheck = async (t, cursor) => {
  expect(await readOutput(t, JOB, cursor)).toBe('unknown-topic');
  await t.ok('PUT', 'topics/orders', {});
  expect([await readOutput(t), await readOutput(t, JOB, cursor)]).toEqual([
    'unknown-message',
    'stale-cursor',
  ]);
};

const hasStaleCursor: OutputCheck = async (t, cursor) =>
  expect([await readOutput(t), await readOutput(t, JOB, cursor)]).toEqual([
    ['a', 'b'],
    'stale-cursor',
  ]);

const keepsNewCursor: OutputCheck = async (t) => {
  using reader = await EventClient.open(t.node.port, `/v1/${JOB}/output`);
  await reader.next();
  const { cursor } = await reader.next();
  await t.lease();
  await keepsOutput(t, String(cursor));
};

const OUTPUT_CHECKS: Readonly<Record<string, Check>> = {
  Kept: withOutput(keepsOutput),
  'The copy has none': withOutput(keepsOutput, hasNoOutput(COPY)),
  'Kept, and the copy has none': withOutput(keepsOutput, hasNoOutput(MOVED)),
  'A job with output is not replaced': withOutput(keepsOutput, hasNoOutput(COPY)),
  'Deleted after 60 seconds': withOutput(deletesOutput),
  'Kept while there is a dead letter': withOutput(keepsOutput, purgeDead, deletesOutput),
  Deleted: withOutput(losesOutputWithTopic),
  'Kept, but cursors are stale': withOutput(hasStaleCursor, keepsNewCursor),
};

const append = (t: JobCalls, payload: string): Promise<Json> =>
  t.send('POST', `${JOB}/signals`, { name: 'chat', payload, append: true, dedupId: payload });

/** Appends two signals before the operation. */
const withSignals =
  (...checks: ((t: JobCalls) => Promise<unknown>)[]): Check =>
  async (t, operate) => {
    for (const payload of ['a', 'b']) await append(t, payload);
    await operate();
    for (const check of checks) await check(t);
  };

/** Reads the signals as the job's next handler would. */
async function receivesSignals(t: JobCalls): Promise<void> {
  expect(await append(t, 'a')).toEqual({ duplicate: true });
  const { topic = 'orders' } = (await t.get(JOB)) as { topic?: string };
  const token = await t.lease(topic);
  for (const name of ['chat#1', 'chat#2', 'chat#3'])
    await t.ok('POST', `topics/${topic}/steps`, {
      token,
      steps: [{ name, kind: 'signal', queue: 'chat' }],
    });
  expect(await t.get(`${JOB}/steps`)).toMatchObject({
    steps: [{ result: 'a' }, { result: 'b' }, { state: 'pending' }],
  });
}

const acceptsSignals = async (t: JobCalls) =>
  expect(await append(t, 'c')).toEqual({ duplicate: false });
const refusesSignals = async (t: JobCalls) =>
  expect(await append(t, 'c')).toMatchObject({ code: 'signal-too-late' });
const hasNoSignals = (job: string) => async (t: JobCalls) => {
  const { steps, unreadSignals } = await t.get(`${job}/steps`);
  expect([steps, unreadSignals]).toEqual([[], undefined]);
};

const deletesSignals = async (t: JobCalls) => {
  expect(await t.get(`${JOB}/steps`)).toMatchObject({ status: 404 });
  expect(await append(t, 'c')).toMatchObject({ outcome: 'none' });
  expect(await t.state(FLOW)).toBe('unknown-flow');
};

const SIGNAL_CHECKS: Readonly<Record<string, Check>> = {
  Kept: withSignals(receivesSignals, acceptsSignals),
  'Kept, but new ones are refused': withSignals(refusesSignals, receivesSignals),
  'The copy has none': withSignals(refusesSignals, hasNoSignals(COPY)),
  'Kept, and the copy has none': withSignals(
    hasNoSignals(MOVED),
    (t) => t.redrive(),
    receivesSignals,
  ),
  'A job with signals is not replaced': withSignals(hasNoSignals(COPY), receivesSignals),
  'Kept while there is a dead letter': withSignals(
    refusesSignals,
    (t) => t.redrive(),
    receivesSignals,
    acceptsSignals,
  ),
  Deleted: withSignals(deletesSignals),
};

interface Column {
  readonly checks: Readonly<Record<string, Check>>;
  readonly before?: (t: JobCalls) => Promise<unknown>;
  readonly after?: (t: JobCalls) => Promise<unknown>;
}

const COLUMNS: Readonly<Record<string, Column>> = {
  ID: { checks: ID_CHECKS, before: (t) => t.publish() },
  Timing: { checks: TIMING_CHECKS, before: (t) => t.publish({ delayMs: HOUR_MS }) },
  Flow: {
    checks: FLOW_CHECKS,
    before: publishFlow,
    // A published flow keeps the results of its completed steps in every case.
    after: async (t) =>
      expect(await t.get(`${FLOW}/steps/before`)).toMatchObject({ result: 'input' }),
  },
  'Results and recorded steps': { checks: RESULT_CHECKS },
  Waiters: { checks: WAITER_CHECKS, before: (t) => t.publish() },
  'Dedup ID until `finished`': { checks: DEDUP_CHECKS, before: (t) => t.publish(UNIQUE) },
  Output: { checks: OUTPUT_CHECKS, before: (t) => t.publish() },
  'Unread signals': { checks: SIGNAL_CHECKS, before: (t) => t.publish() },
};

describe('the table of operations on a job', () => {
  it('has exactly the rows, columns and claims that this file checks', () => {
    expect(rows.map(([operation]) => operation)).toEqual(Object.keys(OPERATIONS));
    expect(header.slice(1)).toEqual(Object.keys(COLUMNS));
    for (const [at, { checks }] of Object.values(COLUMNS).entries())
      expect(new Set(rows.map((row) => row[at + 1]))).toEqual(new Set(Object.keys(checks)));
  });

  it.each(cells)(
    'is right about $operation and $column: $claim',
    async ({ operation, column, claim }) => {
      expect.hasAssertions();
      const { checks, before, after } = COLUMNS[column] ?? {};
      const [operate, check] = [OPERATIONS[operation], checks?.[claim]];
      if (operate === undefined || check === undefined)
        throw new Error('Add a check for this cell.');
      await using t = await JobCalls.start({ ttlMs: TTL_MS });
      await t.ok('PATCH', 'topics/failed', { ttlMs: TARGET_TTL_MS });
      if (operation === 'Replacement') t.options = { ...UNIQUE, dedupUntil: 'started' };
      await before?.(t);
      await check(t, () => operate(t), operation);
      await after?.(t);
    },
  );
});

describe('output and unread signals in operations that the table does not list', () => {
  const operations: typeof OPERATIONS = {
    Retry: async (t) => t.settle('nack', await t.lease(), { delayMs: 0 }),
    async 'Removal by `retention`'(t) {
      await t.ok('PATCH', 'topics/orders', { retention: { completedMs: HOUR_MS } });
      await t.complete('done');
      await t.advance(HOUR_MS);
      await t.advance(0);
    },
    async 'Expiry without a dead letter'(t) {
      await t.ok('PATCH', 'topics/orders', { onExpiry: 'discard' });
      await t.advance(TTL_MS);
      await t.advance(0);
    },
    // The subscription has copied the job when it was published.
    Subscription: (t) => t.ok('GET', MOVED),
  };

  it.each([
    ['Retry', 'output', OUTPUT_CHECKS['Kept']],
    ['Retry', 'signals', SIGNAL_CHECKS['Kept']],
    ['Removal by `retention`', 'output', withOutput(deletesOutput)],
    ['Removal by `retention`', 'signals', SIGNAL_CHECKS['Deleted']],
    ['Expiry without a dead letter', 'output', withOutput(deletesOutput)],
    ['Expiry without a dead letter', 'signals', SIGNAL_CHECKS['Deleted']],
    ['Subscription', 'output', withOutput(keepsOutput, hasNoOutput(MOVED))],
    ['Subscription', 'signals', withSignals(hasNoSignals(MOVED), receivesSignals)],
  ])('%s leaves the %s with the job', async (operation, _, check) => {
    expect.hasAssertions();
    await using t = await JobCalls.start({ ttlMs: TTL_MS });
    await t.ok('PUT', 'topics/failed/subscriptions/orders', {});
    await t.publish();
    await check?.(t, async () => operations[operation]?.(t), operation);
  });
});
