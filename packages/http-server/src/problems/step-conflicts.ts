// Applies the rule for jobs whose steps do not match their handler. See `docs/internals/problems.md`.
import { ANY_CONFLICT_STEP, type PeekedMessage, type TopicFailures } from '@rrmq/queue/internal';
import { toJobId } from '../json/job-ids.ts';
import { quote } from '../replies/error-text.ts';
import { findConflict } from '../selecting/conflicts.ts';
import { originalIdOf } from '../selecting/job-lookup.ts';
import { BRIEF_MS, type Examined, type Finding } from './finding.ts';
import { shellWord } from './wording.ts';

const ADVICE =
  'Roll back the deploy that has changed the steps, or guard the change with job.guard(). The jobs then continue by themselves. If the change is deliberate, preview and accept it in the dashboard or with `rrmq jobs accept`. After 24 hours, the jobs become dead letters, which that command or a redrive continues.';

/** Such a job looks stuck while it is leased, and failing while it is not. Only its conflict is a problem. */
export const hasConflict = ({ node }: Examined, peeked: PeekedMessage): boolean =>
  node.queue.obstacles.waitsFor(peeked, ANY_CONFLICT_STEP);

/** Lists even a single job, because no retry helps it and it would otherwise die unnoticed. */
export function findConflicts(
  { node: { queue }, topic }: Examined,
  { conflicts }: TopicFailures,
): Finding | undefined {
  const waiting = conflicts.flatMap((conflict) => {
    const message = { topicNumber: topic.number, sequence: conflict.sequence };
    const job = queue.jobs.find(message);
    if (job?.topic !== topic.name || job.peeked.message.sequence !== conflict.sequence) return [];
    if (job.peeked.state === 'completed' || job.peeked.state === 'dead') return [];
    return { ...conflict, peeked: job.peeked, id: toJobId(message, originalIdOf(job)) };
  });
  const last = waiting.at(-1);
  if (last === undefined) return undefined;
  const { id } = last;
  const subject = waiting.length === 1 ? 'A job' : 'Jobs';
  return {
    fields: {
      kind: 'jobs-failing',
      severity: waiting.length === 1 ? 'warning' : 'critical',
      title: (tense) =>
        `${subject} ${tense('cannot', 'could not')} continue, because the handler ${tense('does', 'did')} not repeat the recorded steps.`,
      summary: `${subject} in topic ${quote(topic.name)} cannot continue, because the handler does not repeat the recorded steps.`,
      topic: topic.name,
      advice: ADVICE,
    },
    details: {
      topics: [topic.name],
      fields: {
        command: `rrmq show ${shellWord(topic.name)} ${id}`,
        // The counted reason is cut off before the advice.
        error: findConflict(queue, last.peeked, topic, topic.number)?.message ?? last.reason,
        messageId: id,
        action: 'accept',
        jobs: { topic: topic.name, state: 'all', waitsFor: ANY_CONFLICT_STEP },
      },
    },
    subject: 'Jobs with changed steps',
    // The variants of the other findings of this kind are job names.
    variant: 0,
    since: Math.min(...waiting.map(({ since }) => since)),
    graceMs: BRIEF_MS,
  };
}
