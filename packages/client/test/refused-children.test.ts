import { expect, it, jest } from '@jest/globals';
import { RrmqError } from '../src/common/error.ts';
import type { ExecutionHost } from '../src/steps/execution-host.ts';
import type { StepJournal } from '../src/steps/step-journal.ts';
import { StepRecorder } from '../src/steps/step-recorder.ts';

const job = { failures: 0, token: 'token' } as ExecutionHost['job'];
const host: Partial<ExecutionHost> = { job, hasPromisedLastAttempt: () => false };
const refusal = new RrmqError('The topic is full.', {
  code: 'topic-full',
  outcome: 'none',
  retryable: true,
});
const journal: Pick<StepJournal, 'record'> = { record: () => Promise.reject(refusal) };

it('keeps the retry of a refused child if its time comes between two readings of the clock', async () => {
  const recorder = new StepRecorder(host as ExecutionHost);
  recorder.add({ name: 'page', kind: 'call', members: '', childTopic: 'pages' });
  await recorder.flush(journal as StepJournal);
  const { retryMs } = recorder;
  expect(recorder.hasWork).toBe(false);

  jest.advanceTimersByTime(retryMs - performance.now() + 1);
  expect(recorder.retryMs).toBe(retryMs);

  recorder.discard(false);
  expect(recorder.retryMs).toBe(Infinity);
});
