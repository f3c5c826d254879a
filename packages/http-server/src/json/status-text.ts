import type { FlowStep } from '@rrmq/queue/internal';

/** Maximum size of the steps in the status of a watched job or flow. The 2,000 steps of an ordinary job need about 600 KB. */
const STEPS_BYTES_MAX = 1_048_576;
const SHORT_REASON_LENGTH = 80;

type Encode = (step: FlowStep, index: number) => string | undefined;

/** Serializes the field `steps`. A list that is too large first loses its details, and then its last steps. */
export function encodeBoundedSteps(steps: readonly FlowStep[], encode: Encode): string {
  const full = encodeWhileFitting(steps, encode);
  if (full.isComplete) return `"steps":[${full.texts.join(',')}]`;
  const { texts } = encodeWhileFitting(steps, (step, index) => encode(dropDetails(step), index));
  return `"truncated":true,"steps":[${texts.join(',')}]`;
}

function dropDetails({ durable, ...step }: FlowStep): FlowStep {
  const reason = step.reason?.slice(0, SHORT_REASON_LENGTH).toWellFormed();
  const short = { ...step, progress: undefined, reason };
  if (durable === undefined) return short;
  const { attempts: _attempts, descriptionBytes: _descriptionBytes, ...rest } = durable;
  return { ...short, durable: rest };
}

function encodeWhileFitting(
  steps: readonly FlowStep[],
  encode: Encode,
): { texts: string[]; isComplete: boolean } {
  const texts: string[] = [];
  let bytes = 0;
  for (const [index, step] of steps.entries()) {
    const text = encode(step, index);
    if (text === undefined) continue;
    bytes += Buffer.byteLength(text) + 1;
    if (bytes > STEPS_BYTES_MAX) return { texts, isComplete: false };
    texts.push(text);
  }
  return { texts, isComplete: true };
}
