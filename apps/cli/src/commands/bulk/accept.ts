// Explains what `rrmq jobs accept` does with each kind of step conflict.
import type { BulkResult } from '@rrmq/client';
import type { ConflictGroup } from '@rrmq/contract/internal';
import { Failure } from '../../failure.ts';
import { topicArgument } from '../../hints.ts';
import type { Session } from '../../session.ts';
import { onOneLine, warn, wrap } from '../../terminal/text.ts';
import { formatQuantity } from '../../units.ts';

const REDRIVE = 'If a job has died of this conflict, redrive it afterward.';
const RESTORE = `deploy code that makes the recorded calls again. ${REDRIVE}`;

const OBSTACLES: Readonly<Record<Exclude<ConflictGroup['kind'], 'missing-calls'>, string>> = {
  'other-bodies':
    'the handler passes other bodies to callMany. If a deploy has changed only their form, so that each body stands for the same work as the earlier one at its position, add --match-by-position.',
  'step-kind': `the handler uses a recorded name for another kind of step. Roll back that change, or give the new step another name, which you can then accept. ${REDRIVE}`,
  'race-winner': `the handler lacks the recorded winner of a race. To continue, ${RESTORE}`,
  children: `the handler passes another number of bodies or another topic to callMany. To continue, ${RESTORE}`,
  unreported: `the worker has not reported which calls differ. Upgrade the workers. ${REDRIVE} Run this command again after the jobs have reported their conflict.`,
  unknown: `the cluster does not know the reported difference. If the workers are newer than the cluster, upgrade the cluster. Otherwise, ${RESTORE}`,
  'other-failure':
    'another failure has ended the wait. If the job should still run, redrive it, and run this command again after the job has reported its conflict.',
};

const CONSEQUENCES =
  'Each of these calls is skipped unless the handler still makes it, in which case it gets its recorded result. A renamed step will run again under its new name, and the winner of a native race, such as Promise.race, can change. Until a job has reached these calls, a later deploy can remove or rename them without a conflict.';

const POSITION_CONSEQUENCES =
  'Each of these bodies gets the result of the child at its position, and no child runs again. If the handler now selects other items or has another order, it gets wrong results.';

const countJobs = (groups: readonly ConflictGroup[]): number =>
  groups.reduce((sum, { jobs }) => sum + jobs, 0);

const listAcceptable = ({ conflicts = [] }: BulkResult): ConflictGroup[] =>
  conflicts.filter(({ calls }) => calls !== undefined);

/** Returns the differences that a preview has shown, unless it had too many to list them all. */
export function listPreviewed(preview: BulkResult): string[] | undefined {
  const groups = listAcceptable(preview);
  return countJobs(groups) < preview.changed ? undefined : groups.map(({ id }) => id);
}

const describeExample = ({ topic, messageId }: ConflictGroup): string =>
  `such as ${messageId} in "${topic}"`;

function describeCalls(group: ConflictGroup): string[] {
  const { id, jobs, calls = [], added = [], total = 0 } = group;
  if (group.kind === 'other-bodies')
    return [
      `Difference ${id}: the handler passes other bodies to this call of ${formatQuantity(jobs, 'job')}, ${describeExample(group)}:`,
      ...calls.map(({ name, kind }) => `  ${kind} ${JSON.stringify(name)} (matched by position)`),
    ].map((line) => onOneLine(line));
  const unlisted = total - calls.length;
  return [
    `Difference ${id}: the handler has not repeated these recorded calls of ${formatQuantity(jobs, 'job')}, ${describeExample(group)}:`,
    ...calls.map(
      ({ name, kind }, at) =>
        `  ${kind} ${JSON.stringify(name)} (${at === 0 ? 'expected next' : 'not reached'})`,
    ),
    ...(unlisted > 0 ? [`  and ${formatQuantity(unlisted, 'later call')}`] : []),
    ...(added.length > 0 ? ['It makes these new calls instead, which will run:'] : []),
    ...added.map(({ name, kind }) => `  ${kind} ${JSON.stringify(name)}`),
  ].map((line) => onOneLine(line));
}

/** Prints the calls that will be skipped, on standard error so that every output format has them. */
export function showConflicts({ io }: Session, preview: BulkResult): void {
  const { changed, wouldRedrive = 0, conflicts = [] } = preview;
  const groups = listAcceptable(preview);
  const unlisted = changed - countJobs(groups);
  const positioned = groups.filter(({ kind }) => kind === 'other-bodies');
  const notes = [
    unlisted > 0 &&
      `The differences of ${formatQuantity(unlisted, 'more job')} are not listed, but will be accepted too. To accept only listed ones, pass --difference.`,
    changed > countJobs(positioned) && CONSEQUENCES,
    positioned.length > 0 && POSITION_CONSEQUENCES,
    wouldRedrive > 0 &&
      `${formatQuantity(wouldRedrive, 'job')} died of the conflict, and will be redriven.`,
  ];
  const paragraphs = notes.flatMap((note) => (note === false ? [] : wrap(io, note)));
  for (const line of [...groups.flatMap(describeCalls), ...paragraphs])
    io.stderr.write(`${line}\n`);
  for (const group of conflicts) {
    if (group.kind === 'missing-calls' || groups.includes(group)) continue;
    const jobs = `${formatQuantity(group.jobs, 'job')}, ${describeExample(group)},`;
    warn(io, `${jobs} cannot be accepted, because ${OBSTACLES[group.kind]}`);
  }
  for (const { topic, refusal } of preview.topics.filter((row) => row.refusal !== undefined))
    warn(
      io,
      `Topic "${topic}" does not accept some of the dead jobs, so they stay unchanged. Run \`rrmq topic show ${topicArgument(topic)}\` to check whether it is paused, is full or has a job size limit. [${refusal}]`,
    );
}

/** Fails if a selected job still has its conflict, or has stayed dead. */
export function checkAccepted(preview: BulkResult, result: BulkResult): void {
  // The real run may not have selected the jobs that its preview had ruled out.
  const left = Math.max(preview.matched - preview.changed, result.matched - result.changed);
  if (left === 0) return;
  throw new Failure(
    `${formatQuantity(left, 'job')} could not be accepted.`,
    'Follow the advice in the warnings, or pass --dry-run to see which jobs still have a conflict.',
  );
}
