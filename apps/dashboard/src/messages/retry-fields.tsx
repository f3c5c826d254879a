// Form fields and descriptions for a message's own retry policy.
import { DELAY_MS_MAX } from '@rrmq/contract';
import type { PeekedBody } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import {
  DurationField,
  FailuresField,
  NumberField,
  PercentField,
  checkBackoff,
  durationOf,
  failuresOf,
  fractionOf,
} from '../components/fields.tsx';
import { numberOf } from '../components/forms.tsx';
import { formatCount, formatExactDuration, percentText } from '../format.ts';

type Overrides = Pick<PeekedBody, 'maxFailures' | 'maxCrashes' | 'backoff'>;

export function RetryFields({ original = {} }: { original: Overrides | undefined }) {
  const { maxFailures, maxCrashes, backoff } = original;
  const [isOpen, setOpen] = useState(describeOverrides(original) !== undefined);
  const placeholder = 'topic default';
  const duration = { placeholder, maxMs: DELAY_MS_MAX };
  return (
    <details
      class="overrides"
      open={isOpen}
      onToggle={(event) => setOpen(event.currentTarget.open)}
      // The browser can report an invalid field only if the field is visible.
      onInvalidCapture={(event) => (event.currentTarget.open = true)}
    >
      <summary>Retry overrides</summary>
      <div class="fields">
        <FailuresField
          name="maxFailures"
          label="Max failures"
          placeholder={placeholder}
          value={maxFailures}
        />
        <NumberField
          name="maxCrashes"
          label="Max crashes"
          min={1}
          placeholder={placeholder}
          value={maxCrashes}
        />
        <DurationField
          name="backoff.initialMs"
          label="Initial backoff"
          {...duration}
          value={backoff?.initialMs}
        />
        <DurationField
          name="backoff.maxMs"
          label="Max backoff"
          {...duration}
          value={backoff?.maxMs}
        />
        <PercentField
          name="backoff.jitter"
          label="Jitter (%)"
          placeholder={placeholder}
          value={backoff?.jitter}
        />
      </div>
    </details>
  );
}

/** Reads `RetryFields`. Empty fields are `undefined`, so that the topic's settings apply. */
export function overridesOf(form: FormData): Record<keyof Overrides, unknown> {
  checkBackoff(form);
  const backoff = {
    initialMs: durationOf(form, 'backoff.initialMs'),
    maxMs: durationOf(form, 'backoff.maxMs'),
    jitter: fractionOf(form, 'backoff.jitter'),
  };
  const hasBackoff = Object.values(backoff).some((value) => value !== undefined);
  return {
    maxFailures: failuresOf(form, 'maxFailures'),
    maxCrashes: numberOf(form, 'maxCrashes'),
    backoff: hasBackoff ? backoff : undefined,
  };
}

/** Describes the overrides, such as `max failures 3, jitter 20%`. Returns `undefined` if there are none. */
export function describeOverrides({
  maxFailures,
  maxCrashes,
  backoff = {},
}: Overrides): string | undefined {
  const { initialMs, maxMs, jitter } = backoff;
  const parts = [
    maxFailures !== undefined &&
      `max failures ${maxFailures === null ? 'unlimited' : formatCount(maxFailures)}`,
    maxCrashes !== undefined && `max crashes ${formatCount(maxCrashes)}`,
    initialMs !== undefined && `initial backoff ${formatExactDuration(initialMs)}`,
    maxMs !== undefined && `max backoff ${formatExactDuration(maxMs)}`,
    jitter !== undefined && `jitter ${percentText(jitter)}`,
  ];
  return parts.filter(Boolean).join(', ') || undefined;
}
