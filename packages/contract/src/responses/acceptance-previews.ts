// Explains the preview of the action `accept`, so that the CLI and the dashboard say the same.
import type { ConflictGroup } from '../calls/conflicts.ts';
import type { ConflictPreview } from './conflict-groups.ts';

type Preview = ConflictPreview & { readonly changed: number };

const REDRIVE = 'If a job has died of this conflict, redrive it afterward.';
const RESTORE = 'deploy code that makes the recorded calls again.';

const CONSEQUENCES =
  'Each of the recorded calls is skipped unless the handler still makes it, in which case it gets its recorded result. A renamed step will run again under its new name, and the winner of a native race, such as Promise.race, can change. Until a job has reached these calls, a later deploy can remove or rename them without a conflict.';

const POSITION_CONSEQUENCES =
  'Each of these bodies gets the result of the child at its position, and no child runs again. If the handler now selects other items or has another order, it gets wrong results.';

/** Completes "cannot be accepted, because". `matchByPosition` tells the user how to turn that option on. */
export function explainObstacle(
  kind: Exclude<ConflictGroup['kind'], 'missing-calls'>,
  matchByPosition: string,
): string {
  return {
    'other-bodies': `the handler passes other bodies to callMany. If a deploy has changed only their form, so that each body stands for the same work as the earlier one at its position, ${matchByPosition}.`,
    'step-kind': `the handler uses a recorded name for another kind of step. Roll back that change, or give the new step another name, which you can then accept. ${REDRIVE}`,
    'race-winner': `the handler lacks the recorded winner of a race. To continue, ${RESTORE} ${REDRIVE}`,
    children: `the handler passes another number of bodies or another topic to callMany. To continue, ${RESTORE} ${REDRIVE}`,
    unreported: `the worker has not reported which calls differ. Upgrade the workers. ${REDRIVE} Try again after the jobs have reported their conflict.`,
    unknown: `the cluster does not know the reported difference. If the workers are newer than the cluster, upgrade the cluster. Otherwise, ${RESTORE} ${REDRIVE}`,
    'other-failure':
      'another failure has ended the wait. If the job should still run, redrive it, and try again after the job has reported its conflict.',
  }[kind];
}

const countJobs = (groups: readonly ConflictGroup[]): number =>
  groups.reduce((sum, { jobs }) => sum + jobs, 0);

const formatJobs = (count: number, noun = 'job'): string =>
  `${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'}`;

export const listAcceptable = ({ conflicts = [] }: ConflictPreview): ConflictGroup[] =>
  conflicts.filter(({ calls }) => calls !== undefined);

/** Returns the differences that a preview has shown, unless it had too many to list them all. */
export function listPreviewed(preview: Preview): string[] | undefined {
  const groups = listAcceptable(preview);
  return countJobs(groups) < preview.changed ? undefined : groups.map(({ id }) => id);
}

/** Returns the paragraphs that follow the differences. */
export function describeAcceptance(preview: Preview): string[] {
  const { changed, wouldRedrive = 0 } = preview;
  const groups = listAcceptable(preview);
  const unlisted = changed - countJobs(groups);
  const positioned = groups.filter(({ kind }) => kind === 'other-bodies');
  return [
    unlisted > 0 &&
      `The differences of ${formatJobs(unlisted, 'more job')} are not listed, but will be accepted too. To accept only listed ones, pass --difference to rrmq jobs accept.`,
    changed > countJobs(positioned) && CONSEQUENCES,
    positioned.length > 0 && POSITION_CONSEQUENCES,
    wouldRedrive > 0 && `${formatJobs(wouldRedrive)} died of the conflict, and will be redriven.`,
  ].filter((note) => note !== false);
}
