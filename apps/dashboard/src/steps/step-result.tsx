import { useState } from 'preact/hooks';
import { saveFile } from '../components/download.tsx';
import { Problem } from '../components/notices.tsx';
import { formatBytes } from '../format.ts';
import { JsonTree } from '../messages/body-view.tsx';
import { type Attempt, attempt } from '../observations.ts';
import { useAsyncEffect } from '../store.ts';
import { type Job, type JobStep, fetchResult } from './job-steps.ts';

const INLINE_RESULT_CHARS_MAX = 100;

interface Props {
  readonly job: Job;
  readonly step: JobStep;
}

export function StepResult({ job, step }: Props) {
  const { resultText, resultBytes } = step;
  const [isOpen, setOpen] = useState(false);
  if (resultText === undefined && resultBytes === undefined)
    return step.droppedResult ? <>The result was not stored. {step.droppedResult.reason}</> : null;
  if (resultText !== undefined && resultText.length <= INLINE_RESULT_CHARS_MAX)
    return <code>{resultText}</code>;
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        {resultText === undefined ? (
          `Result (${formatBytes(resultBytes ?? 0)})`
        ) : (
          <code>{resultText.slice(0, INLINE_RESULT_CHARS_MAX)}…</code>
        )}
      </summary>
      {isOpen &&
        (resultText === undefined ? (
          <LargeResult job={job} step={step} />
        ) : (
          <JsonTree source={resultText} />
        ))}
    </details>
  );
}

function LargeResult({ job, step }: Props) {
  const [{ value, error }, setLoaded] = useState<Attempt<string>>({});
  useAsyncEffect(async (signal) => setLoaded(await attempt(fetchResult(job, step, signal))), []);
  if (error !== undefined) return <Problem error={error} />;
  if (value === undefined) return <p class="muted">Loading…</p>;
  return (
    <>
      <button onClick={() => saveFile(`result-${job.id}-${step.name}.json`, [value])}>
        Save result
      </button>
      <JsonTree source={value} />
    </>
  );
}
