import { findStepStart, hasForeignSteps, resolveStepPhase } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { Name } from '../components/name.tsx';
import { groupBy } from '../flows/flow.ts';
import { formatCount, formatDateTime, formatDuration, plural } from '../format.ts';
import { may } from '../session.ts';
import type { Job, JobStep, StepList } from './job-steps.ts';
import {
  type ChildRedrive,
  RedriveChildrenDialog,
  findChildRedrive,
} from './redrive-children-dialog.tsx';
import { type Rerun, RerunDialog, findRerun } from './rerun-dialog.tsx';
import { SignalDialog } from './signal-dialog.tsx';
import { StepDetails } from './step-details.tsx';

/** A long timeline starts with this many steps of each kind and phase, so that a fan-out hides no failure, wait or difference. */
const SIMILAR_STEPS_MAX = 15;

/** The label of each phase, and the class that gives its color. */
const PHASES = {
  pending: ['pending', 'running'],
  running: ['running', 'running'],
  retrying: ['retrying', 'warn'],
  due: ['retry due', 'warn'],
  kept: ['kept', 'completed'],
  completed: ['completed', 'completed'],
  'timed-out': ['timed out', 'warn'],
  closed: ['closed', 'completed'],
  failed: ['failed', 'failed'],
  exhausted: ['exhausted', 'failed'],
  caught: ['error caught', 'warn'],
} as const;

function omitSimilar(steps: readonly JobStep[]): JobStep[] {
  const counts = new Map<string, number>();
  const isRecent = (step: JobStep): boolean => {
    const group = `${step.kind} ${resolveStepPhase(step)} ${step.attempts === undefined} ${step.difference}`;
    const count = (counts.get(group) ?? 0) + 1;
    counts.set(group, count);
    return count <= SIMILAR_STEPS_MAX;
  };
  return steps.toReversed().filter(isRecent).toReversed();
}

const AWAITED_SIGNALS_MAX = 3;

interface SummaryProps extends Pick<StepList, 'steps'> {
  readonly isOver: boolean;
  readonly onSignal: ((wait: JobStep) => void) | undefined;
}

/** Heads a long timeline with its totals, and with the signals that the job is waiting for. */
function Summary({ steps, isOver, onSignal }: SummaryProps) {
  const awaited = steps.filter(
    (step) => !isOver && step.kind === 'signal' && resolveStepPhase(step) === 'pending',
  );
  return (
    <>
      <p class="toolbar">
        {[...groupBy(steps, (step) => resolveStepPhase(step))].map(([phase, { length }]) => (
          <span key={phase} class={`pill ${PHASES[phase][1]}`}>
            {formatCount(length)} {PHASES[phase][0]}
          </span>
        ))}
      </p>
      {awaited.slice(0, AWAITED_SIGNALS_MAX).map((wait) => (
        <p key={wait.name} class="toolbar">
          <span>
            The job is waiting for the signal{' '}
            <b>
              <Name text={wait.name} />
            </b>
            .
          </span>
          {onSignal && <button onClick={() => onSignal(wait)}>Send this signal</button>}
        </p>
      ))}
    </>
  );
}

/** Warns that the counts of children are better than what the job has received. */
function LateChildren({ steps }: Pick<StepList, 'steps'>) {
  const [first, ...others] = steps.filter(({ children }) => children?.redrivenLater);
  if (first === undefined) return null;
  return (
    <p class="banner warn">
      Some children of the step{' '}
      <b>
        <Name text={first.name} />
      </b>
      {others.length > 0 && ` and of ${plural(others.length, 'other step')}`} were redriven after
      the job had gone on without them. The counts include those children, but the job has not
      received their results.
    </p>
  );
}

interface Props extends StepList {
  readonly job: Job;
  /** When the job completed or failed. */
  readonly endedAt: string | undefined;
  readonly onRerun?: (rerun: Rerun) => void;
}

/** Draws the durable steps of a job on a shared time axis. */
export function StepTimeline({ job, steps, unreadSignals = [], endedAt, onRerun }: Props) {
  const [showsAll, setShowsAll] = useState(false);
  const [signal, setSignal] = useState<JobStep | undefined>(undefined);
  const [rerun, setRerun] = useState<Rerun | undefined>(undefined);
  const [redrive, setRedrive] = useState<ChildRedrive | undefined>(undefined);
  if (steps.length + unreadSignals.length === 0) return null;
  const showsTopics = hasForeignSteps(steps, job.topic);
  const shown = showsAll ? steps : omitSimilar(steps);
  const nowMs = endedAt === undefined ? Date.now() : Date.parse(endedAt);
  const startMs = (step: JobStep) => Date.parse(findStepStart(step));
  const endMs = (step: JobStep) =>
    Math.max(startMs(step), step.finishedAt ? Date.parse(step.finishedAt) : nowMs);
  const firstMs = Math.min(...steps.map(startMs));
  const totalMs = Math.max(0, Math.max(...steps.map(endMs)) - firstMs);
  const share = (ms: number) => `${(100 * ms) / Math.max(totalMs, 1)}%`;
  const isOver = job.state === 'completed' || job.state === 'removed';
  return (
    <>
      <LateChildren steps={steps} />
      <section class="card flush panel" aria-label="Steps">
        <header>
          <h2>Steps</h2>
          <span class="muted">
            {plural(steps.length, 'step')} in {formatDuration(totalMs)}
          </span>
        </header>
        {steps.length > SIMILAR_STEPS_MAX && (
          <Summary
            steps={steps}
            isOver={isOver}
            onSignal={may('publish', job.topic) ? setSignal : undefined}
          />
        )}
        {unreadSignals.length > 0 && (
          <p class="toolbar">
            Unread signals:{' '}
            {unreadSignals.map(({ name, count }) => (
              <span key={name}>
                <b>
                  <Name text={name} />
                </b>{' '}
                ({formatCount(count)})
              </span>
            ))}
          </p>
        )}
        <ol class="timeline-steps">
          {shown.map((step) => {
            const { name, kind, recordedIn } = step;
            const [label, tone] = PHASES[resolveStepPhase(step)];
            const topic = showsTopics ? recordedIn : undefined;
            const action = findRerun(job, step);
            const childRedrive = findChildRedrive(job, step);
            const fullName = topic === undefined ? name : `${name} in ${topic}`;
            return (
              <li key={JSON.stringify([kind, name, recordedIn])}>
                <span>
                  <b>
                    <Name text={name} />
                  </b>{' '}
                  <small class="muted">
                    {kind}
                    {topic !== undefined && (
                      <>
                        {' '}
                        in <Name text={topic} />
                      </>
                    )}
                  </small>
                </span>
                <span class={`pill ${tone}`}>{label}</span>
                <span class="track" aria-hidden="true">
                  <i
                    class={tone}
                    style={{
                      left: share(startMs(step) - firstMs),
                      width: share(endMs(step) - startMs(step)),
                    }}
                  />
                </span>
                <span class="number" title={`Started at ${formatDateTime(findStepStart(step))}`}>
                  {formatDuration(endMs(step) - startMs(step))}
                </span>
                <div class="details">
                  <StepDetails
                    job={job}
                    step={step}
                    isOver={isOver}
                    onSignal={may('publish', job.topic) ? () => setSignal(step) : undefined}
                  />
                  {childRedrive && (
                    <button
                      class={
                        childRedrive.withParent && step.child?.state === 'dead'
                          ? 'primary'
                          : undefined
                      }
                      aria-label={`Redrive dead children: ${fullName}`}
                      onClick={() => setRedrive(childRedrive)}
                    >
                      Redrive dead children
                    </button>
                  )}
                  {action && (
                    <button
                      aria-label={`Rerun from here: ${fullName}`}
                      onClick={() => setRerun(action)}
                    >
                      Rerun from here
                    </button>
                  )}
                </div>
              </li>
            );
          })}
        </ol>
        {shown.length < steps.length && (
          <div class="pager">
            <button onClick={() => setShowsAll(true)}>
              Show all {formatCount(steps.length)} steps
            </button>
          </div>
        )}
      </section>
      {signal !== undefined && (
        <SignalDialog job={job} wait={signal} onClose={() => setSignal(undefined)} />
      )}
      {redrive && <RedriveChildrenDialog redrive={redrive} onClose={() => setRedrive(undefined)} />}
      {rerun && <RerunDialog rerun={rerun} onRerun={onRerun} onClose={() => setRerun(undefined)} />}
    </>
  );
}
