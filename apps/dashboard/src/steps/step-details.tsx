// What a timeline shows below a step: a change of the handler, its children, its attempts, its outcome and what it is waiting for.
import { type StepAttempt, listStepAttempts } from '@rrmq/contract/internal';
import { Name } from '../components/name.tsx';
import { formatDuration } from '../format.ts';
import { ChildCounts } from '../messages/child-counts.tsx';
import { Moment } from '../messages/moment.tsx';
import { Reason } from '../messages/reason.tsx';
import { messageHref, topicHref } from '../route.ts';
import { may } from '../session.ts';
import { FailedChildren } from './failed-children.tsx';
import type { Job, JobStep } from './job-steps.ts';
import { StepResult } from './step-result.tsx';
import { WaitDescription } from './wait-description.tsx';

const DIFFERENCES = {
  added: ['Added', 'The handler called this step where an earlier run had called other steps.'],
  removed: ['Removed', 'The handler no longer called this step.'],
  moved: ['Moved', 'The handler called this step later than an earlier run had.'],
} as const;

interface Props {
  readonly job: Job;
  readonly step: JobStep;
  /** Whether the job can never run again. */
  readonly isOver: boolean;
  readonly onSignal: (() => void) | undefined;
}

export function StepDetails({ job, step, isOver, onSignal }: Props) {
  const attempts = listStepAttempts(step);
  const failure = describeFailure(step);
  return (
    <div class="outcome">
      {step.difference && <Difference difference={step.difference} />}
      <WaitDescription step={step} />
      {step.children && <FanOut counts={step.children} />}
      {step.children && (step.children.failed > 0 || step.children.redrivenLater) && (
        <FailedChildren job={job} step={step.name} counts={step.children} />
      )}
      {step.child && <Child {...step.child} />}
      {hasLostChild(step) && !isOver && (
        <p>A redrive does not bring that child back. Only a rerun from this step does.</p>
      )}
      {attempts.map((attempt, index) => (
        <Attempt
          key={attempt.number}
          {...attempt}
          isSignal={step.kind === 'signal'}
          // The last attempt of a failed step has its whole error.
          reason={(index === attempts.length - 1 ? failure : undefined) ?? attempt.reason}
        />
      ))}
      {failure !== undefined && attempts.length === 0 && <Reason text={failure} isOpen={false} />}
      {step.state === 'completed' && <StepResult key={step.order} job={job} step={step} />}
      {!isOver && <Wait step={step} onSignal={onSignal} />}
    </div>
  );
}

function Difference({ difference }: { readonly difference: keyof typeof DIFFERENCES }) {
  const [label, explanation] = DIFFERENCES[difference];
  return (
    <p>
      <span class="pill warn">{label}</span> {explanation}
    </p>
  );
}

const hasLostChild = ({ phase, child }: JobStep): boolean =>
  phase === 'failed' && child?.state === 'removed';

function describeFailure({ state, error, reason }: JobStep): string | undefined {
  const { message = reason, stack = '' } = error ?? {};
  if (state !== 'failed' || message === undefined) return undefined;
  return stack.includes(message) ? stack : `${message}\n${stack}`;
}

function Attempt(attempt: StepAttempt & { readonly isSignal: boolean }) {
  const { number, startedAt, finishedAt, reason, isSignal } = attempt;
  const duration = formatDuration(Date.parse(finishedAt) - Date.parse(startedAt));
  return (
    <div class="attempt">
      <p>
        {isSignal
          ? 'An invalid signal was ignored'
          : `Attempt ${number} ran for ${duration} and failed`}{' '}
        <Moment at={finishedAt} />
      </p>
      {reason !== '' && <Reason text={reason} isOpen={false} />}
    </div>
  );
}

function FanOut({ counts }: { readonly counts: NonNullable<JobStep['children']> }) {
  const { topic } = counts;
  const name = <Name text={topic} />;
  const href = topicHref(topic);
  return (
    <>
      <p class="muted">Child jobs in {may('read', topic) ? <a href={href}>{name}</a> : name}</p>
      <ChildCounts counts={counts} />
    </>
  );
}

function Child({ topic, id, state }: NonNullable<JobStep['child']>) {
  const label = (
    <>
      <Name text={topic} /> / {id}
    </>
  );
  const canOpen = state !== 'removed' && may('read', topic);
  return (
    <p class="muted">
      Child job {canOpen ? <a href={messageHref(topic, id)}>{label}</a> : label} is {state}.
    </p>
  );
}

function Wait({
  step: { name, kind, state, phase, until },
  onSignal,
}: Pick<Props, 'step' | 'onSignal'>) {
  if (phase === 'kept') return <p class="muted">The job has not waited for this signal yet.</p>;
  if (phase === 'due') return <p>The backoff has ended, so the next attempt is due.</p>;
  const isSleeping = state === 'pending' && kind === 'sleep';
  if (until !== undefined && (isSleeping || phase === 'retrying')) {
    return (
      <p>
        {isSleeping ? 'The sleep ends' : 'The next attempt starts'} <Moment at={until} />
      </p>
    );
  }
  if (state !== 'pending' || kind !== 'signal') return null;
  return (
    <div class="actions">
      <p>
        The job is waiting for this signal.{' '}
        {until !== undefined && (
          <>
            The wait times out <Moment at={until} />
          </>
        )}
      </p>
      {onSignal && (
        <button class="primary" aria-label={`Send signal ${name}`} onClick={onSignal}>
          Send signal
        </button>
      )}
    </div>
  );
}
