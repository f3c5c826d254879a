import { expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { VERSION_MAX } from '@rrmq/queue';
import { openMachineTarget } from '../support/machine-target.ts';
import { Script, type Start, describeRules } from '../support/script.ts';
import { APPROVAL, SUSPEND, durableOf, namesOf, resultOf, step } from '../support/step-updates.ts';

const toTopic = (topic: string) => ({ deadLetterTo: { topic, restartTtl: false } });

/** Finds the job, which is the only message. */
function locate(t: Script) {
  const [found] = t
    .topics()
    .flatMap((topic) => t.messages(topic).map((each) => ({ topic, ...each })));
  if (found === undefined) throw new Error('The job is gone.');
  return found;
}

/** Runs a handler with the step `charge`, whose result is the topic, and returns the result that the handler gets. */
function charge(t: Script): unknown {
  const { topic } = locate(t);
  t.receive(1, { topic });
  const result = t.record('job', [step('charge', `"${topic}"`)], { topic });
  const [position = 0] = 'positions' in result ? result.positions : [];
  expect(durableOf(t, position)?.recordedIn).toBe(topic);
  t.settle({ action: 'release', token: t.delivery('job').token }, topic);
  return JSON.parse(resultOf(t, position) ?? '');
}

function fail(t: Script): void {
  const { topic } = locate(t);
  t.receive(1, { topic });
  t.settle({ action: 'reject', token: t.delivery('job').token }, topic);
}

/** Redrives a dead letter or a ready job. */
function redrive(t: Script, to: string, more: { fromStep?: string } = {}) {
  const { topic, state, message } = locate(t);
  const sequences = [message.sequence];
  return t.run({
    kind: 'redrive',
    topic,
    to,
    sequences,
    ...(state === 'ready' && { parked: true }),
    ...more,
  });
}

/** Performs `fail`, `upgrade`, `redrive <topic>`, `task <topic>` or `all <topic>`. */
function perform(t: Script, action: string): void {
  const [verb, to = ''] = action.split(' ');
  t.pass(10);
  if (verb === 'fail') fail(t);
  else if (verb === 'upgrade') t.run({ kind: 'raise-version', version: FEATURES.portableSteps });
  else if (verb === 'redrive') redrive(t, to);
  else t.run({ kind: verb === 'task' ? 'start-move' : 'redrive', topic: locate(t).topic, to });
  t.advance();
}

/** The job starts in `t`. The topics `b` and `c` have the dead-letter topics `d` and `e`, and `r` returns jobs to `q`. */
async function withTopics(start: Start, version?: number): Promise<Script> {
  const t = await start({}, version);
  for (const name of ['a', 'd', 'e']) t.create(name);
  for (const [name, to] of Object.entries({ b: 'd', c: 'e', q: 'r', r: 'q', s: 't' }))
    t.create(name, toTopic(to));
  t.publish('job');
  return t;
}

/** Runs a list of actions, in which `=` runs the handler. Returns the list with each result after its `=`. */
function play(t: Script, script: string): string {
  const played = script.split(', ').map((action) => {
    if (action.startsWith('=')) return `=${String(charge(t))}`;
    perform(t, action);
    return action;
  });
  return played.join(', ');
}

describeRules('a job in another topic', (start) => {
  it.each([
    ['a redrive of chosen jobs', '=t, fail, redrive a, =t'],
    ['a redrive of all dead letters', '=t, fail, all a, =t'],
    ['a move task', '=t, task a, =t'],
    ['several hops and a move back', '=t, task a, task b, =t, task t, =t'],
    ['a first step after a move', 'task a, =a, task t, =a, task b, =a'],
    ['a dead-letter topic and back', '=t, task b, fail, =d, redrive b, =t, fail, =d'],
    ['a dead-letter topic and a third topic', '=t, task b, fail, =d, redrive a, =t'],
    ['a death in a dead-letter topic', '=t, task b, fail, =d, fail, redrive a, =t'],
    ['a first step in a dead-letter topic', 'task b, fail, =d, redrive a, =a, task b, =a'],
    ['two dead-letter topics', '=t, task b, fail, =d, task e, =e, task d, =d, task a, =t'],
    ['a cycle of dead-letter topics', '=t, task q, fail, =r, fail, =t'],
    ['a first topic that is also a dead-letter topic', '=t, task s, fail, =t'],
    [
      'a move by hand into a dead-letter topic',
      '=t, task b, fail, =d, task b, task d, =t, task b, fail, =d',
    ],
  ])('has the right steps after %s', async (_, script) => {
    expect(play(await withTopics(start), script)).toBe(script);
  });

  it.each([
    ['a later redrive', '=t, fail, upgrade, redrive a, =t'],
    ['an earlier move', '=t, task a, =a, upgrade, =a, task b, =a'],
    ['a return from an earlier move', '=t, task a, upgrade, task t, =t'],
    ['an earlier move to a dead-letter topic', 'task b, =b, fail, =d, upgrade, =d, task a, =b'],
  ])('has the right steps from before the upgrade after %s', async (_, script) => {
    expect(play(await withTopics(start, FEATURES.portableSteps - 1), script)).toBe(script);
  });

  it('keeps its steps and its open wait after its first topic is deleted', async () => {
    const t = await withTopics(start);
    t.receive();
    t.record('job', [step('charge', '"t"'), APPROVAL]);
    t.reject('job');
    redrive(t, 'a');
    t.run({ kind: 'delete-topic', topic: 't' });
    t.advance();
    expect(charge(t)).toBe('t');
    t.receive(1, { topic: 'a' });
    expect(t.record('job', [APPROVAL], { topic: 'a', ...SUSPEND })).toMatchObject({
      suspended: true,
    });
    t.pass(5000).advance();
    expect([durableOf(t, 2)?.phase, locate(t).state]).toEqual(['timed-out', 'ready']);
  });

  it('forgets the steps that the preview lists, if it is redriven there from a step', async () => {
    const t = await withTopics(start);
    t.receive();
    t.record('job', [step('reserve'), step('charge', '"t"')]);
    t.release('job');
    play(t, 'task b, fail, =d');
    expect(['a', 'd', 'e'].map((to) => t.flows.forgottenBy(1, to, 'charge'))).toEqual([
      [2, 3],
      [3],
      undefined,
    ]);
    expect(redrive(t, 'e', { fromStep: 'charge' })).toMatchObject({ code: 'unknown-step' });
    redrive(t, 'a', { fromStep: 'charge' });
    expect([namesOf(t), charge(t)]).toEqual([['reserve'], 'a']);
  });

  it('supersedes the output of its unfinished step and handler', async () => {
    const t = await withTopics(start);
    const value = Buffer.from('1');
    for (const topic of ['t', 'a']) {
      if (topic === 'a') play(t, 'task a');
      t.receive(1, { topic });
      const { token } = t.delivery('job');
      const items = [
        { kind: 'value', value },
        { kind: 'value', value, step: 'answer' },
      ] as const;
      t.run({ kind: 'append-output', topic, jobs: [{ token, offset: 0, items }] });
      t.settle({ action: 'release', token }, topic);
    }
    const { events = [] } = t.outputs.read(1, { page: 0, index: 0 }) ?? {};
    const superseded = events.filter(({ kind }) => kind === 'superseded');
    expect([namesOf(t), superseded.map(({ section }) => section)]).toEqual([['answer'], [1, 2]]);
  });

  it('keeps the time at which it was first published', async () => {
    const t = await withTopics(start);
    const publishedAt = t.at;
    for (const action of ['task b', 'fail', 'fail', 'redrive d', 'task t']) {
      perform(t, action);
      expect(locate(t).message.job?.links).toMatchObject({ publishedAt });
    }
  });
});

it('has the same effect on a job with output, whenever a node flushes its state', async () => {
  const outcomes = [];
  for (const flushes of [false, true]) {
    const target = await openMachineTarget();
    const t = await withTopics(async () => {
      const script = new Script(target);
      script.run({ kind: 'raise-version', version: VERSION_MAX });
      script.create('t');
      return script;
    });
    for (const action of ['task a', 'task t', 'fail', 'redrive t', 'task b', 'fail', 'task b']) {
      const { topic, state } = locate(t);
      if (state === 'ready') {
        t.receive(1, { topic });
        const { token } = t.delivery('job');
        const items = [{ kind: 'value', value: Buffer.from('1') }] as const;
        t.run({ kind: 'append-output', topic, jobs: [{ token, offset: 0, items }] });
        t.settle({ action: 'release', token }, topic);
      }
      if (flushes) await target.machine.flush();
      perform(t, action);
    }
    outcomes.push([target.machine.stateHash, t.outputs.read(1, { page: 0, index: 0 })]);
  }
  expect(outcomes[1]).toEqual(outcomes[0]);
});
