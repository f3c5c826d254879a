import { defaultTopicSettings } from '@rrmq/queue';
import * as fc from 'fast-check';
import type { Step } from './history.ts';
import { someJobSteps } from './some-jobs.ts';
import { someUniqueSteps } from './some-unique-jobs.ts';

const someFacts = fc.constantFrom(
  { maxFailuresSource: 'default', runsTasks: true } as const,
  { maxFailuresSource: 'default', runsTasks: true } as const,
  { maxFailuresSource: 'request', runsTasks: true } as const,
  { maxFailuresSource: 'default' } as const,
  { runsTasks: true } as const,
);

/** The histories of jobs that fail and crash, in topics that mostly have the defaults of tasks. */
export const someTaskTopics: fc.Arbitrary<Step[]> = fc
  .tuple(fc.oneof(someJobSteps, someUniqueSteps), fc.array(someFacts, { minLength: 1 }))
  .map(([steps, facts]) =>
    steps.map((step, at) => {
      const { act } = step;
      if (act.kind !== 'run') return step;
      const { command } = act;
      if (command.kind !== 'create-topic' && command.kind !== 'update-topic') return step;
      const settings = {
        ...(command.settings ?? defaultTopicSettings),
        maxFailures: defaultTopicSettings.maxFailures,
        ...facts[at % facts.length],
      };
      return { ...step, act: { ...act, command: { ...command, settings } } };
    }),
  );
