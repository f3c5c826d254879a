import type { ScheduleBody } from '@rrmq/contract/internal';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { call, saveDefinition, schedulePath } from '../api.ts';
import {
  Choice,
  DurationField,
  NumberField,
  TimeField,
  durationOf,
  timeOf,
} from '../components/fields.tsx';
import { Dialog, type DialogProps, Field, editedTextOf, textOf } from '../components/forms.tsx';
import { ManagedNotice, messageOf } from '../components/notices.tsx';
import { CostField } from '../messages/cost-field.tsx';
import {
  MessageFields,
  TimingFields,
  encodeContent,
  encodeMessage,
  readOptions,
} from '../messages/message-fields.tsx';
import { RetryFields } from '../messages/retry-fields.tsx';
import { pause } from '../polling.ts';
import { prepareGo, scheduleHref } from '../route.ts';
import { useAsyncEffect } from '../store.ts';
import { NextTimes, type Schedule } from './schedule.tsx';

const KINDS = { cron: 'Cron', everyMs: 'Interval', at: 'Once' };
const KIND_NAMES = ['cron', 'everyMs', 'at'] as const;

/** Debounce delay for requesting the preview while the user types. */
const TYPING_MS = 200;
const PREVIEWED_TIMES = 5;

/** Turns off autocomplete, automatic capitalization and spell checking for fields that take identifiers. */
const VERBATIM = { autocomplete: 'off', autocapitalize: 'off', spellcheck: false } as const;

interface Props extends DialogProps {
  /** Initial value of the topic field. */
  readonly topic: string | undefined;
  /** The schedule to edit. If omitted, the dialog creates a new one. */
  readonly existing?: Schedule;
}

export function ScheduleDialog(props: Props) {
  const [{ topic, existing }] = useState(props);
  const submit = async (form: FormData) => {
    const name = existing?.name ?? textOf(form, 'name');
    const go = prepareGo();
    const message = await encodeScheduled(form, existing?.message);
    const body = encodeMessage(`{"message":${message}}`, {
      ...planOf(form, { topic, existing }),
      catchUp: form.has('catchUp'),
      overlap: form.has('skipsOverlap') ? 'skip' : undefined,
    });
    await saveDefinition(schedulePath(name), body, existing);
    go(scheduleHref(name));
    return `Schedule “${name}” ${existing ? 'updated' : 'created'}.`;
  };
  return (
    <Dialog
      title={existing ? `Edit schedule ${existing.name}` : 'Create schedule'}
      action={existing ? 'Save' : 'Create'}
      submit={submit}
      onClose={props.onClose}
    >
      {existing?.managed && <ManagedNotice noun="schedule" />}
      {existing === undefined && (
        <Field label="Name">
          <input name="name" required {...VERBATIM} />
        </Field>
      )}
      <PlanFields topic={topic} existing={existing} />
      <label class="check">
        <input type="checkbox" name="catchUp" defaultChecked={existing?.catchUp ?? true} /> Run once
        to catch up after an outage
      </label>
      <label class="check">
        <input type="checkbox" name="skipsOverlap" defaultChecked={existing?.overlap === 'skip'} />{' '}
        Skip a run if the previous run is unfinished
      </label>
      <ScheduledMessageFields message={existing?.message} />
    </Dialog>
  );
}

function ScheduledMessageFields({ message }: { message: Schedule['message'] | undefined }) {
  const { key = '', priority, delayMs, ttlMs } = message ?? {};
  return (
    <fieldset>
      <legend>Job</legend>
      <MessageFields original={message} rows={4}>
        <Field label="Key">
          <input name="key" defaultValue={key} {...VERBATIM} />
        </Field>
        <NumberField name="priority" label="Priority" placeholder="4" value={priority} />
        <TimingFields delayMs={delayMs} ttlMs={ttlMs} />
        <CostField cost={message?.cost} />
      </MessageFields>
      <RetryFields original={message} />
    </fieldset>
  );
}

async function encodeScheduled(form: FormData, original?: Schedule['message']): Promise<string> {
  return encodeMessage(await encodeContent(form, original), readOptions(form, original));
}

interface Start {
  readonly topic: string | undefined;
  readonly existing: Schedule | undefined;
}

/** Reads the schedule's topic and timing from the form. */
function planOf(form: FormData, { topic, existing }: Start) {
  return {
    topic: editedTextOf(form, 'topic', topic),
    cron: editedTextOf(form, 'cron', existing?.cron) || undefined,
    timeZone: textOf(form, 'timeZone') || undefined,
    everyMs: durationOf(form, 'everyMs'),
    at: timeOf(form, 'at', existing?.at),
  };
}

type Plan = ReturnType<typeof planOf>;

function PlanFields({ topic, existing }: Start) {
  const [kind, setKind] = useState(KIND_NAMES.find((each) => existing?.[each]) ?? 'cron');
  const [plan, setPlan] = useState<Plan | undefined>(undefined);
  const fields = useRef<HTMLFieldSetElement>(null);
  const readPlan = () =>
    setPlan(planOf(new FormData(fields.current?.form ?? undefined), { topic, existing }));
  useLayoutEffect(readPlan, [kind]);
  return (
    <fieldset ref={fields} onInput={readPlan}>
      <legend>Topic and timing</legend>
      <div class="fields">
        <Field label="Topic">
          <input name="topic" defaultValue={topic ?? ''} required {...VERBATIM} />
        </Field>
        <Choice name="kind" label="Schedule type" options={KINDS} value={kind} onChoice={setKind} />
      </div>
      {kind === 'cron' && (
        <div class="fields">
          <Field
            label="Cron expression"
            hint="Second (optional), minute, hour, day of month, month, day of week"
          >
            <input
              name="cron"
              defaultValue={existing?.cron ?? ''}
              placeholder="30 2 * * MON-FRI"
              required
              {...VERBATIM}
            />
          </Field>
          <Field label="Time zone" hint="For example, Europe/Berlin">
            <input
              name="timeZone"
              defaultValue={existing?.timeZone ?? ''}
              placeholder="UTC"
              {...VERBATIM}
            />
          </Field>
        </div>
      )}
      {kind === 'everyMs' && (
        <DurationField
          name="everyMs"
          label="Interval"
          minMs={1000}
          value={existing?.everyMs}
          required
        />
      )}
      {kind === 'at' && <TimeField name="at" label="Date and time" value={existing?.at} />}
      <Preview plan={plan} existing={existing} />
    </fieldset>
  );
}

/** Says what saving a time in the past does. */
function describeOverdue(existing: Schedule | undefined): string {
  if (existing?.pausedByRestore)
    return 'This time has passed. A restore has paused the schedule, so the job is published by the time you resume it, unless this run was already handled or catching up is off.';
  if (existing?.paused)
    return 'This time has passed, so resuming the schedule does not publish the job. Choose a later time if it should run.';
  return 'This time has passed, so the job is published as soon as you save the schedule. If you turn off catching up, the run is skipped as missed.';
}

/** Shows the next run times, which the leader computes in a dry run. */
function Preview({ plan, existing }: { plan: Plan | undefined; existing: Schedule | undefined }) {
  const [shown, show] = useState<ScheduleBody | string>('');
  // New and paused schedules are previewed under a random name. A new schedule may not have a name yet, and a paused
  // one would show no upcoming runs.
  const [unused] = useState(() => crypto.getRandomValues(new Uint32Array(4)).join('-'));
  useAsyncEffect(
    async (signal) => {
      if (!plan?.topic || (plan.cron ?? plan.everyMs ?? plan.at) === undefined)
        return show('Enter a topic and a schedule to preview the next runs.');
      await pause(TYPING_MS, signal);
      const replaced = existing?.paused === false ? existing : undefined;
      const response = await call<'putSchedule'>(schedulePath(replaced?.name ?? unused), {
        method: 'PUT',
        query: { dryRun: true },
        // The header allows another topic. A preview changes nothing, so it accepts any version.
        ...(replaced && { headers: { 'If-Match': '*' } }),
        body: { ...plan, message: { body: null } },
        signal,
      }).catch(messageOf);
      if (signal.aborted) return undefined;
      return show(
        typeof response !== 'string' && response.next.length === 0
          ? 'This schedule has no upcoming runs.'
          : response,
      );
    },
    [JSON.stringify(plan)],
  );
  const isOverdue = typeof shown !== 'string' && Date.parse(shown.at ?? '') <= Date.now();
  if (isOverdue) {
    return (
      <div class="banner preview warn" role="status">
        {describeOverdue(existing)}
      </div>
    );
  }
  return (
    <div class="banner preview" role="status">
      {typeof shown === 'string' ? (
        shown
      ) : (
        <>
          <b>{existing?.paused ? 'Next runs, once resumed' : 'Next runs'}</b>
          <NextTimes {...shown} next={shown.next.slice(0, PREVIEWED_TIMES)} />
        </>
      )}
    </div>
  );
}
