import { expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { type Script, describeRules } from '../support/script.ts';
import {
  APPROVAL,
  JOB,
  ORDERED,
  durableOf,
  failed,
  signal,
  step,
  withLeasedJob,
} from '../support/step-updates.ts';

const MIB = 2 ** 20;
const WAIT = { kind: 'signal', name: 'q#1', queue: 'q' } as const;

const append = (t: Script, dedupId?: string) =>
  t.run({
    kind: 'signal',
    ...JOB,
    sequence: 1,
    name: 'q',
    payload: Buffer.from('1'),
    append: true,
    ...(dedupId && { dedupId }),
  });

function recordMany(t: Script, count: number): void {
  const steps = Array.from({ length: count }, (_, at) => step(`step ${at}`));
  for (let at = 0; at < count; at += 250) t.record('job', steps.slice(at, at + 250));
}

/** Emits values that count as these sizes, in the job's first request. */
function emit(t: Script, ...sizes: number[]): void {
  const items = sizes.map(
    (bytes) => ({ kind: 'value', value: Buffer.alloc(bytes - 32, '1') }) as const,
  );
  t.run({
    kind: 'append-output',
    topic: 't',
    jobs: [{ token: t.delivery('job').token, offset: 0, items }],
  });
}

const mebibytes = (count: number): number[] => Array.from({ length: count }, () => MIB);

describeRules('a step', (start) => {
  const leased = withLeasedJob(start);

  it('gets `behind` only from the record that gives it its `after`', async () => {
    const t = await leased();
    signal(t);
    const started = { kind: 'run', started: true } as const;
    t.record(
      'job',
      [
        { ...started, name: 'a' },
        { ...started, name: 'b', after: 0 },
      ],
      ORDERED,
    );
    const updates = [APPROVAL, step('a'), step('b'), step('c')];
    t.record(
      'job',
      updates.map((update) => ({ ...update, after: 1, behind: true })),
      ORDERED,
    );
    expect([1, 2, 3, 4].map((at) => durableOf(t, at)?.behind)).toEqual([
      true,
      true,
      undefined,
      true,
    ]);
  });

  it('shows its latest difference, which can arrive with its first record', async () => {
    const t = await leased();
    const mark = (name: string, difference: 'added' | 'moved') =>
      ({ kind: 'run', name, difference }) as const;
    t.record('job', [step('a'), step('b')], {
      differences: [mark('a', 'added'), mark('b', 'added')],
    });
    t.record('job', [], { differences: [mark('b', 'moved'), mark('unknown', 'moved')] });
    expect([1, 2, 3].map((at) => durableOf(t, at)?.difference)).toEqual([
      'added',
      'moved',
      undefined,
    ]);
  });

  it('gets a new place when it is required again, unless the same command makes it optional', async () => {
    const t = await leased();
    const keyOf = (name: string) => ({ kind: 'run', name }) as const;
    const [a, b, c] = [keyOf('a'), keyOf('b'), keyOf('c')];
    t.record('job', [step('a'), step('b'), step('c')], { optional: [a, b] });
    t.record('job', [], {
      required: [a, b, c].map((key) => ({ ...key, after: 7 })),
      optional: [b],
    });
    expect([1, 2, 3].map((at) => [durableOf(t, at)?.optional, durableOf(t, at)?.after])).toEqual([
      [undefined, 7],
      [true, 7],
      [undefined, undefined],
    ]);
  });

  it('can emit after the highest number of failures that a worker can report', async () => {
    const t = await leased();
    const attempt = 2 ** 32 - 1;
    t.record('job', [{ ...failed('run', 'a', false), retry: { attempt } }]);
    const items = [{ kind: 'value', value: Buffer.from('1'), step: 'a' }] as const;
    const { token } = t.delivery('job');
    t.run({ kind: 'append-output', topic: 't', jobs: [{ token, offset: 0, items }] });
    expect(t.outputs.read(1, { page: 0, index: 0 })?.events).toMatchObject([{ attempt }]);
  });

  it('gets the rank and the `behind` of its latest record with a rank, and stops being optional', async () => {
    const t = await leased();
    const a = { kind: 'run', name: 'a' } as const;
    const rank = { call: 10_001, result: 10_002 };
    t.record('job', [{ ...step('a'), after: 0, behind: true }], { optional: [a] });
    t.record('job', [
      { ...a, started: true, rank },
      { ...WAIT, behind: true, rank },
    ]);
    const [first, second] = [durableOf(t, 1), durableOf(t, 2)];
    expect(first).toMatchObject({ phase: 'completed', order: 1, after: 0, rank });
    expect([first?.optional, first?.behind]).toEqual([undefined, undefined]);
    expect([second?.rank, second?.behind]).toEqual([{ call: 10_001 }, true]);
  });

  it('keeps the latest error that was thrown after it, and otherwise stays the same', async () => {
    const t = await leased();
    t.record('job', [step('a'), WAIT]);
    const before = [durableOf(t, 1), durableOf(t, 2)];
    for (const thrownAfter of ['first', 'second'])
      t.record('job', [
        { kind: 'run', name: 'a', started: true, thrownAfter },
        { ...WAIT, thrownAfter },
      ]);
    for (const [at, earlier] of before.entries())
      expect({ ...durableOf(t, at + 1), revision: 0 }).toEqual({
        ...earlier,
        thrownAfter: 'second',
        revision: 0,
      });
  });

  it('loses the rank of its result when it gets another outcome', async () => {
    const t = await leased();
    t.record('job', [{ ...failed('run', 'a', false), rank: { call: 1, result: 2 } }]);
    expect(durableOf(t, 1)?.rank).toEqual({ call: 1, result: 2 });
    t.record('job', [step('a')]);
    expect(durableOf(t, 1)?.rank).toEqual({ call: 1 });
  });

  it('has the number of redrives from a step that preceded its first record', async () => {
    const t = await leased();
    t.record('job', [failed('run', 'a', false), step('b')]);
    for (const [at, fromStep] of ['b', undefined, 'c'].entries()) {
      t.reject('job');
      t.run({ kind: 'redrive', topic: 't', sequences: [at + 1], ...(fromStep && { fromStep }) });
      t.receive();
      t.record('job', [step('a'), step('b'), step('c')]);
    }
    expect([1, 2, 3].map((at) => durableOf(t, at)?.generation)).toEqual([undefined, 1, 2]);
    expect(t.flows.find(1)?.generation).toBe(2);
  });

  it.each<[string, (t: Script) => unknown, number | undefined]>([
    ['18 steps', (t) => recordMany(t, 18), undefined],
    ['19 steps', (t) => recordMany(t, 19), 1],
    ['59 unread signals', (t) => Array.from({ length: 59 }, () => append(t)), 3],
    ['2 MiB of output', (t) => emit(t, MIB, MIB), 25],
    ['a value that did not fit', (t) => emit(t, ...mebibytes(7), 100, MIB), 100],
    [
      '2 MiB of large results',
      (t) =>
        t.record(
          'job',
          ['a', 'b'].map((name) => step(name, '1'.repeat(MIB))),
        ),
      3,
    ],
  ])('has the usage of its job after %s', async (_, prepare, percent) => {
    const t = await leased();
    prepare(t);
    t.record('job', [step('last')]);
    expect(durableOf(t, t.flows.positions(1).at(-1))?.usagePercent).toBe(percent);
  });

  it('keeps its usage for as long as its order', async () => {
    const t = await leased();
    emit(t, MIB);
    t.record('job', [step('a'), failed('run', 'b', false)]);
    recordMany(t, 400);
    t.record('job', [step('a'), { ...failed('run', 'b', false), retry: { inMs: 10 } }]);
    expect([1, 2].map((at) => durableOf(t, at)?.usagePercent)).toEqual([12, undefined]);
    t.pass(10).advance();
    expect(durableOf(t, 2)?.usagePercent).toBe(20);
  });
});

describeRules('an appended signal', (start) => {
  const leased = withLeasedJob(start);
  const accepted = { ok: true, created: true };

  it.each([
    [FEATURES.jobUsage, mebibytes(7), accepted],
    [FEATURES.jobUsage, [...mebibytes(7), 33], { code: 'signal-too-late' }],
    [FEATURES.jobUsage - 1, mebibytes(9), accepted],
    [FEATURES.answerReserves, [...mebibytes(7), 33], { code: 'signal-too-late' }],
  ])('needs 1 MiB of free output (version %i, case %#)', async (version, sizes, result) => {
    const t = await leased({}, version);
    append(t, 'first');
    t.record('job', [WAIT]);
    t.record('job', [{ ...WAIT, name: 'q#2' }]);
    emit(t, ...sizes);
    expect(append(t)).toMatchObject(result);
    expect([append(t, 'first'), signal(t)]).toMatchObject([{ ok: true, created: false }, accepted]);
  });

  it.each([
    [FEATURES.answerReserves, accepted],
    [FEATURES.answerReserves - 1, { code: 'signal-too-late' }],
  ])('needs no free output if the job has never read one (version %i)', async (version, result) => {
    const t = await leased({}, version);
    t.record('job', [WAIT]);
    emit(t, ...mebibytes(9));
    expect(append(t)).toMatchObject(result);
  });

  it('needs no more free steps than the job has used for other work', async () => {
    const t = await leased();
    t.record('job', [step('a'), step('b'), WAIT]);
    let sent = 0;
    while (append(t).ok) sent++;
    // The first signal ends the wait. The others need a step each, and leave room for the other work.
    expect(sent).toBe(1 + 2000 - 3 - 1);
  });

  it('is accepted only if its wait leaves the job 100 steps', async () => {
    const t = await leased();
    recordMany(t, 1897);
    const results = ['a', 'b', 'c', 'd', 'a'].map((dedupId) => append(t, dedupId));
    expect(results).toMatchObject([
      accepted,
      accepted,
      accepted,
      { code: 'too-many-steps' },
      { ok: true, created: false },
    ]);
    for (const turn of [1, 2, 3]) t.record('job', [{ ...WAIT, name: `q#${turn}` }]);
    t.record('job', [{ ...WAIT, name: 'q#4' }]);
    expect([append(t), signal(t)]).toMatchObject([{ code: 'too-many-steps' }, accepted]);
  });
});
