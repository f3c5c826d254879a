// Logs for the rules of `answeredFailures`. Each ends with redrives, whose results show which jobs count as answered.
import type { StepUpdate } from '@rrmq/queue/internal';
import { CALLS, callChildren, finishTasks } from '../families.ts';
import type { Script } from '../script.ts';
import { call, failed, retried, settleChild, step } from '../step-updates.ts';
import { type Logs, forVariants, leaseJob, settleIn } from './variants.ts';

const CAUGHT = failed('call', 'ship', true);
const ESCAPED = failed('call', 'ship', false);
const ANSWERED: StepUpdate = { ...ESCAPED, answered: true };
const REFUND = { ...step('refund'), after: 1 };
const OTHER = call('other');
const NESTED = [CAUGHT, REFUND, { ...OTHER, within: 'inner' }];
const INNER = { ...failed('run', 'inner', false), within: 'outer' };

function redrive(t: Script, ...topics: string[]): void {
  for (const topic of topics) {
    t.run({ kind: 'redrive', topic, skipAnswered: true });
    finishTasks(t);
  }
}

/** What a handler records after its child `ship` has died. Any further child dies too. */
const REACTIONS: Record<string, StepUpdate[]> = {
  nothing: [],
  'a withdrawn mark': [CAUGHT, ESCAPED],
  'a caught failure': [CAUGHT, REFUND],
  'an answer': [OTHER, ANSWERED, ANSWERED],
  'a further call': [OTHER, CAUGHT, REFUND, ESCAPED],
  'calls out of order': [{ ...OTHER, after: 1 }, { ...call('last'), after: 2 }, REFUND],
  'a conflict': [{ ...retried('rrmq:conflict:1', 60_000), after: 1 }],
  'an undone race': [{ ...failed('run', 'race', false), after: 1 }],
  'a sibling of a caught failure': [OTHER, CAUGHT, REFUND],
  'a sibling of an ignored failure': [OTHER, CAUGHT],
  'a child that is part of the answer': [OTHER, CAUGHT, { ...call('refund'), after: 1 }],
  'a child that follows an escaped answer': [ANSWERED, { ...call('refund'), after: 1 }],
  'a call in an earlier function': [...NESTED, INNER, failed('run', 'outer', false)],
  'a call in a later function': [...NESTED, INNER, { ...failed('run', 'outer', false), after: 1 }],
};

const react = (ending: 'ack' | 'reject' | 'none', topics: string[]) =>
  function play(t: Script, updates: StepUpdate[]): void {
    leaseJob(t);
    t.record('job', [call('ship')]);
    settleChild(t, 'reject');
    for (const update of updates) t.record('job', [update]);
    if (ending !== 'none') settleIn(t.pass(1), 't', ending, 'job');
    for (const text of t.receive(9, { topic: 'u' })) settleIn(t.pass(1), 'u', 'reject', text);
    redrive(t, ...topics);
  };

export const ANSWER_LOGS: Logs = {
  ...forVariants('a redrive of a dead parent after', REACTIONS, react('reject', ['t', 'u'])),
  ...forVariants('a redrive below a dead parent after', REACTIONS, react('reject', ['u'])),
  ...forVariants('a redrive below a completed parent after', REACTIONS, react('ack', ['u'])),
  ...forVariants('a redrive below a running parent after', REACTIONS, react('none', ['u'])),
  ...forVariants(
    'a failure inside a function that',
    {
      completes: [step('inner')],
      'is caught': [failed('run', 'inner', true)],
      escapes: [failed('run', 'inner', false)],
      'precedes a further call': [failed('run', 'inner', false), { ...REFUND, after: 2 }],
    },
    (t, updates) => {
      leaseJob(t);
      t.record('job', [{ ...call('ship'), within: 'inner' }]);
      settleChild(t, 'reject');
      for (const update of updates) t.record('job', [update]);
      t.reject('job');
      redrive(t, 'u');
    },
  ),
  'a redrive of listed children with and without an answer'(t) {
    leaseJob(t);
    t.record('job', [call('ship'), OTHER]);
    settleChild(t, 'reject');
    settleChild(t, 'reject');
    t.record('job', [CAUGHT]);
    for (const more of [{ skipAnswered: true } as const, {}])
      t.run({ kind: 'redrive', topic: 'u', sequences: [1, 2], ...more });
  },
  ...forVariants(
    'a redrive of a grandchild whose parent',
    { 'was answered': [ANSWERED], 'was not answered': [] },
    (t, updates) => {
      leaseJob(t);
      t.create('v');
      t.record('job', [call('ship')]);
      t.receive(1, { topic: 'u' });
      t.record('ship', [call('leaf', {}, 'v')], { topic: 'u' });
      t.receive(1, { topic: 'v' });
      settleIn(t, 'v', 'reject', 'leaf');
      settleIn(t, 'u', 'reject', 'ship');
      t.record('job', updates);
      t.reject('job');
      redrive(t, 'v');
    },
  ),
  'a redrive of a job whose grandchild was answered'(t) {
    leaseJob(t);
    t.create('v');
    callChildren(t, 'job', 3);
    const [first = '', ...others] = t.receive(3, { topic: 'u' }).toReversed();
    t.record(first, [call('ship', {}, 'v')], { topic: 'u' });
    t.receive(1, { topic: 'v' });
    settleIn(t, 'v', 'reject', 'ship');
    t.record(first, [ANSWERED], { topic: 'u' });
    for (const text of [...others, first]) settleIn(t, 'u', 'reject', text);
    t.reject('job');
    redrive(t, 't');
  },
  'a search for answers that needs several entries'(t) {
    const children = { topic: 'u', total: 4400, settle: true, largestBytes: 0 };
    leaseJob(t);
    t.record('job', [{ ...CALLS, children }]);
    const page = { topic: 't', token: t.delivery('job').token, step: CALLS.name, to: 'u' };
    const messages = Array.from({ length: 880 }, () => ({ contentType: '', body: 'child' }));
    for (let from = 0; from < children.total; from += messages.length) {
      t.run({ kind: 'add-children', ...page, from, messages });
      const sequences = messages.map((_, at) => from + at + 1);
      const rejectedFor = from === 0 ? { rejectedFor: '' } : {};
      t.run({
        kind: 'remove',
        topic: 'u',
        topicNumber: 2,
        sequences,
        state: 'all',
        ...rejectedFor,
      });
    }
    t.record('job', [{ ...CALLS, failure: { error: '{}', reason: '', isCaught: false } }]);
    t.reject('job');
    t.bury('other');
    redrive(t, 't');
  },
  'a redrive of the children of jobs with many steps'(t) {
    const parents = ['a', 'b', 'c', 'd', 'e'];
    t.create('u');
    t.publish(...parents);
    t.receive(parents.length);
    for (const parent of parents) {
      for (let from = 0; from < 1000; from += 250)
        t.record(
          parent,
          Array.from({ length: 250 }, (_, at) => step(`${from + at}`)),
        );
      t.record(parent, [call('ship'), OTHER]);
    }
    const sequences = Array.from({ length: 2 * parents.length }, (_, at) => at + 1);
    t.run({ kind: 'remove', topic: 'u', topicNumber: 2, sequences, state: 'all', rejectedFor: '' });
    redrive(t, 'u');
  },
  ...forVariants(
    'a redrive of a child of a call that',
    { settles: true, throws: false },
    (t, settle) => {
      leaseJob(t);
      t.record('job', [{ ...CALLS, children: { topic: 'u', total: 2, settle, largestBytes: 0 } }]);
      const page = { topic: 't', token: t.delivery('job').token, step: CALLS.name, to: 'u' };
      const messages = ['a', 'b'].map((body) => ({ contentType: '', body }));
      t.run({ kind: 'add-children', ...page, from: 0, messages });
      settleChild(t, 'reject');
      redrive(t, 'u');
      for (const text of t.receive(2, { topic: 'u' })) settleIn(t, 'u', 'reject', text);
      t.run({ kind: 'redrive', topic: 'u', sequences: [2, 3], skipAnswered: true });
      redrive(t, 'u');
    },
  ),
  ...forVariants(
    'a redrive of the sibling of a cancelled child',
    { 'with an answer': ANSWERED, 'without an answer': REFUND },
    (t, update) => {
      leaseJob(t);
      t.record('job', [call('ship'), OTHER]);
      t.run({ kind: 'remove', topic: 'u', topicNumber: 2, sequences: [1], state: 'all' });
      t.record('job', [update]);
      settleChild(t, 'reject');
      redrive(t, 'u');
    },
  ),
};
