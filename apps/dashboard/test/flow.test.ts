import { expect, it } from '@jest/globals';
import { type Step, causesIn } from '../src/flows/flow.ts';

const FLOW = {
  id: 'flow-1',
  name: 'b',
  state: 'failed',
  createdAt: '',
  size: 2,
  completed: 1,
  failed: 1,
} as const;

it.each<[Partial<Step>, boolean]>([
  [{ blocked: true }, false],
  [{ state: 'removed', cancelled: true }, false],
  [{ state: 'removed' }, true],
  [{ reason: 'Dependency "redis" is down.' }, true],
])('a failed step with %j is a cause of the failure: %s', (fields, isCause) => {
  const step: Step = { name: 'b', topic: 't', id: '1-2', state: 'dead', after: ['a'], ...fields };
  expect(causesIn({ ...FLOW, steps: [step] })).toEqual(isCause ? [step] : []);
});
