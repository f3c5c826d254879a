// Repeats only the dead children of a `calls` step, unlike a rerun, which repeats all of them.
import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { useState } from 'preact/hooks';
import { previewSeries, runSeries, startSeries } from '../bulk-series.ts';
import { describeSkips } from '../bulk.ts';
import { AnsweredChoice, withAnswered } from '../components/answered-jobs.tsx';
import { CascadeNotice, useDryRun, withCascade } from '../components/cascade.tsx';
import { Dialog, type DialogProps } from '../components/forms.tsx';
import { groupBy } from '../flows/flow.ts';
import { plural } from '../format.ts';
import { may } from '../session.ts';
import { useLifetime } from '../store.ts';
import { type Job, type JobStep, readFailedChildren } from './job-steps.ts';

export interface ChildRedrive {
  readonly job: Job;
  readonly step: string;
  /** Whether the job is dead, and its own redrive takes the children along. */
  readonly withParent: boolean;
}

/** Returns the redrive of a step's dead children, if it may have some and the user may request it. */
export function findChildRedrive(job: Job, step: JobStep): ChildRedrive | undefined {
  const { children, phase, name } = step;
  if (children === undefined || children.failed === 0 || job.state === 'removed') return undefined;
  const withParent = job.state === 'dead' && phase === 'failed';
  const isAllowed = may('control', withParent ? job.topic : children.topic);
  return isAllowed ? { job, step: name, withParent } : undefined;
}

/** The dead letters of one bulk operation. */
interface Part {
  readonly topic: string;
  readonly ids: readonly string[];
}

async function listParts({ job, step, withParent }: ChildRedrive, signal: AbortSignal) {
  if (withParent) return [{ topic: job.topic, ids: [job.id] }];
  const dead = [];
  for await (const { children } of readFailedChildren(job, step, signal))
    dead.push(...children.filter(({ state, currentState = state }) => currentState === 'dead'));
  const parts: Part[] = [];
  for (const [topic, children] of groupBy(dead, (child) => child.topic)) {
    const ids = children.map(({ id }) => id);
    while (ids.length > 0) parts.push({ topic, ids: ids.splice(0, MESSAGES_PER_CALL_MAX) });
  }
  return parts;
}

const toOperation = ({ topic, ids }: Part, includeAnswered: boolean) => ({
  topic,
  body: { action: 'redrive', state: 'dead', ids, ...(includeAnswered && { includeAnswered }) },
});

async function previewRedrive(redrive: ChildRedrive, isIncluded: boolean, signal: AbortSignal) {
  const operations = (await listParts(redrive, signal)).map((part) =>
    toOperation(part, isIncluded),
  );
  let counted = startSeries(undefined);
  for await (const progress of previewSeries(operations, signal)) counted = progress;
  return { operations, counted };
}

export function RedriveChildrenDialog({
  redrive,
  onClose,
}: DialogProps & { redrive: ChildRedrive }) {
  const [isIncluded, setIncluded] = useState(false);
  const lifetime = useLifetime();
  const { result: plan, error } = useDryRun(
    (signal) => previewRedrive(redrive, isIncluded, signal),
    String(isIncluded),
  );
  const preview = plan?.counted.totals;
  const noun = redrive.withParent ? 'parent job' : 'child job';
  const submit = async () => {
    const start = startSeries(plan?.counted);
    let { totals } = start;
    for await (const step of runSeries(plan?.operations ?? [], start, lifetime))
      totals = step.totals;
    const text = [`Redrove ${plural(totals.changed, noun)}.`, ...describeSkips('Skipped', totals)];
    return withCascade(withAnswered(text.join(' '), totals), totals);
  };
  const skips = preview ? describeSkips('This skips', preview) : [];
  return (
    <Dialog
      title={`Redrive the dead children of “${redrive.step}”?`}
      action="Redrive"
      isBlocked={!preview?.changed}
      submit={submit}
      onClose={onClose}
    >
      {preview && (
        <p class="banner" role="status">
          {preview.matched === 0 ? (
            'Nothing is left to redrive, because the jobs have been redriven or deleted.'
          ) : (
            <>
              This redrives <b>{plural(preview.changed, noun)}</b>.
            </>
          )}
        </p>
      )}
      {skips.length > 0 && <p class="banner warn">{skips.join(' ')}</p>}
      <AnsweredChoice preview={preview} isIncluded={isIncluded} onChange={setIncluded} />
      <CascadeNotice result={preview} error={error} />
      <p>
        {redrive.withParent && 'The job is redriven together with all of its dead children. '}
        Completed children keep their results, and do not run again.
      </p>
    </Dialog>
  );
}
