import { propertySource } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { call, freshnessOf, request, stepPath, topicPath } from '../api.ts';
import { Name } from '../components/name.tsx';
import { Problem } from '../components/notices.tsx';
import { formatCount } from '../format.ts';
import { JsonTree } from '../messages/body-view.tsx';
import { ProgressView } from '../messages/progress.tsx';
import { Reason } from '../messages/reason.tsx';
import { messageHref, topicHref } from '../route.ts';
import { may } from '../session.ts';
import { useAsyncEffect } from '../store.ts';
import { RedriveButton } from './flow-actions.tsx';
import { type Step, classOf, isBlocked } from './flow.ts';

interface Props {
  readonly flow: {
    readonly id: string;
    readonly steps: readonly Step[];
    readonly isStale: boolean;
  };
  readonly step: Step;
  readonly onSelect: (name: string | undefined) => void;
}

interface Outcome {
  /** The message and state that the other fields describe. */
  readonly version?: string;
  readonly resultText?: string | undefined;
  readonly reason?: string | undefined;
  /** Whether the step's topic has retention, without which a completed step has no message to link to. */
  readonly isRetained?: boolean;
  readonly error?: unknown;
}

/** Loads the result or the full failure reason of a finished step. */
function useOutcome({ flow, step }: Props): Outcome {
  const [outcome, setOutcome] = useState<Outcome>({});
  const version = `${step.id} ${step.state}`;
  useAsyncEffect(
    async (signal) => {
      if (step.state !== 'completed' && step.state !== 'dead') return;
      const options = { query: freshnessOf(flow), signal };
      try {
        const json = await (await request(stepPath(flow.id, step.name), options)).text();
        // The topic may have been deleted since the step completed.
        const topic = await call<'getTopic'>(topicPath(step.topic), options).catch(() => undefined);
        const { reason } = JSON.parse(json) as Step;
        const isRetained = topic?.settings.retention !== undefined;
        if (!signal.aborted)
          setOutcome({ version, resultText: propertySource(json, 'result'), reason, isRetained });
      } catch (error) {
        if (!signal.aborted) setOutcome({ version, error });
      }
    },
    [version],
  );
  return outcome.version === version ? outcome : {};
}

export function StepPanel(props: Props) {
  const { flow, step, onSelect } = props;
  const { name, topic, id, state, progress } = step;
  const { resultText, reason = step.reason, isRetained = false, error } = useOutcome(props);
  const after = new Set(step.after);
  const dependencies = flow.steps.filter((each) => after.has(each.name));
  const mustWait = isBlocked(step) && dependencies.some((each) => each.state !== 'completed');
  return (
    <section class="card step-panel" aria-label="Selected step">
      <div class="panel-title">
        <h2>
          <Name text={name} />
        </h2>
        <span class={`pill ${state}`}>{state}</span>
        <button class="quiet" onClick={() => onSelect(undefined)}>
          Close
        </button>
      </div>
      <Links step={step} isRetained={isRetained} />
      <Problem error={error} />
      {reason && <Reason text={reason} isOpen />}
      {mustWait && (
        <p class="muted">
          This step resumes automatically if its dependencies are redriven and complete.
        </p>
      )}
      {state === 'dead' && !mustWait && may('control', topic) && (
        <div class="actions">
          <RedriveButton label="Redrive step" steps={[step]} />
        </div>
      )}
      {resultText !== undefined && (
        <div>
          <h3>Result</h3>
          <JsonTree key={id} source={resultText} />
        </div>
      )}
      {progress !== undefined && state !== 'completed' && (
        <div>
          <h3>{state === 'leased' ? 'Progress' : 'Last progress'}</h3>
          <ProgressView source={JSON.stringify(progress)} />
        </div>
      )}
      <Neighbors
        title={step.runAnyway ? 'Runs after, even if they fail' : 'Runs after'}
        steps={dependencies}
        onSelect={onSelect}
      />
      <Neighbors
        title="Needed by"
        steps={flow.steps.filter((each) => each.after.includes(name))}
        onSelect={onSelect}
      />
    </section>
  );
}

function Links({ step: { topic, id, state }, isRetained }: { step: Step; isRetained: boolean }) {
  return (
    <dl class="pairs">
      <dt>Topic</dt>
      <dd>
        <a href={topicHref(topic)}>
          <Name text={topic} />
        </a>
      </dd>
      <dt>Job</dt>
      <dd>
        {state === 'removed' || (state === 'completed' && !isRetained) ? (
          id
        ) : (
          <a href={messageHref(topic, id)}>{id}</a>
        )}
      </dd>
    </dl>
  );
}

const NEIGHBORS_MAX = 8;
const LEAST_NOTABLE_FIRST = [
  'completed',
  'waiting',
  'ready',
  'delayed',
  'leased',
  'removed',
  'dead',
];

/** Lists related steps. Completed steps come last, because the others explain why a step waits or failed. */
function Neighbors({
  title,
  steps,
  onSelect,
}: {
  title: string;
  steps: readonly Step[];
  onSelect: Props['onSelect'];
}) {
  if (steps.length === 0) return null;
  const rankOf = ({ state }: Step): number => LEAST_NOTABLE_FIRST.indexOf(state);
  const shown = steps.toSorted((a, b) => rankOf(b) - rankOf(a)).slice(0, NEIGHBORS_MAX);
  return (
    <div>
      <h3>{title}</h3>
      <div class="neighbors">
        {shown.map((step) => (
          <button
            key={step.name}
            class={classOf(step)}
            title={step.name}
            onClick={() => onSelect(step.name)}
          >
            <bdi class="title">{step.name}</bdi> <small class="status">{step.state}</small>
          </button>
        ))}
      </div>
      {steps.length > shown.length && (
        <small class="muted">and {formatCount(steps.length - shown.length)} more</small>
      )}
    </div>
  );
}
