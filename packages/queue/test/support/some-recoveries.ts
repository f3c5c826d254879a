// Histories in which some published messages come from an export, for cluster version 26.
import * as fc from 'fast-check';
import type { Recovery } from '../../src/message/recovery.ts';
import type { Step } from './history.ts';
import { YES } from './some-durable-jobs.ts';
import { someTopic } from './some-jobs.ts';
import { joined, onceIn } from './some-steps.ts';
import { someSubscriptionSteps } from './some-subscriptions.ts';
import { someUniqueSteps } from './some-unique-jobs.ts';

const PAST = { topicNumber: 2, sequence: 1, publishedAt: 5, deliveries: 2, reason: 'It failed.' };

const someSource: fc.Arbitrary<Recovery> = someTopic.chain((topic) =>
  fc.constantFrom<Recovery[]>(
    { origin: { ...PAST, topic, firstDeliveredAt: 7 } },
    { deadCopy: { ...PAST, topic, dedupId: 'd', death: 'rejected' } },
  ),
);

const someRecovery: fc.Arbitrary<Recovery> = joined(
  fc.record({ isOwnTopic: YES, sharesDedupId: YES }, { requiredKeys: [] }),
  onceIn(2, someSource),
);

function recover({ wait, act }: Step, recoveries: Recovery[]): Step {
  if (act.kind !== 'run' || act.command.kind !== 'publish') return { wait, act };
  const messages = act.command.messages.map((message) => {
    const recovery = recoveries.pop() ?? {};
    return Object.keys(recovery).length === 0 ? message : { ...message, recovery };
  });
  return { wait, act: { ...act, command: { ...act.command, messages } } };
}

export const someRecoveries: fc.Arbitrary<Step[]> = fc
  .tuple(
    fc.oneof(someUniqueSteps, someSubscriptionSteps),
    fc.array(someRecovery, { maxLength: 60, size: 'max' }),
  )
  .map(([steps, recoveries]) => {
    const left = [...recoveries];
    return steps.map((step) => recover(step, left));
  });
