// The dialog that shows how a handler differs from the recorded steps of its jobs, and lets those jobs continue.
import {
  type BulkProgress,
  type ConflictGroup,
  describeAcceptance,
  explainObstacle,
  listAcceptable,
  listPreviewed,
} from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { continueFrom, runBulk, startAfter } from '../bulk.ts';
import { AnsweredChoice, withAnswered } from '../components/answered-jobs.tsx';
import { CascadeNotice, withCascade } from '../components/cascade.tsx';
import { Dialog, type DialogProps } from '../components/forms.tsx';
import { Name } from '../components/name.tsx';
import { Problem } from '../components/notices.tsx';
import { plural } from '../format.ts';
import { messageHref } from '../route.ts';
import { useAsyncEffect, useLifetime } from '../store.ts';

const BY_POSITION = 'Match bodies by position';

/** What the user has chosen that changes the preview. */
interface Choices {
  readonly matchByPosition: boolean;
  readonly includeAnswered: boolean;
}

interface Preview {
  readonly choices?: Choices;
  readonly plan?: BulkProgress;
  readonly error?: unknown;
}

const toBody = (choices: Choices) => ({ action: 'accept', state: 'all', ...choices });

function usePreview(topic: string, choices: Choices): Preview {
  const [preview, setPreview] = useState<Preview>({});
  useAsyncEffect(
    async (signal) => {
      try {
        for await (const plan of runBulk({ topic, body: toBody(choices), isDryRun: true }, signal))
          if (plan.step.nextCursor === null) setPreview({ choices, plan });
      } catch (error) {
        if (!signal.aborted) setPreview({ choices, error });
      }
    },
    [choices],
  );
  return preview.choices === choices ? preview : {};
}

function describeResult({ totals }: BulkProgress): string {
  const text = `Accepted the change for ${plural(totals.changed, 'job')}.`;
  return withCascade(withAnswered(text, totals), totals);
}

export function AcceptDialog({ topic, onClose }: DialogProps & { readonly topic: string }) {
  const [choices, setChoices] = useState({ matchByPosition: false, includeAnswered: false });
  const { plan, error } = usePreview(topic, choices);
  const [done, setDone] = useState<BulkProgress | undefined>(undefined);
  const lifetime = useLifetime();
  const total = plan?.totals.changed ?? 0;
  const submit = async (): Promise<string> => {
    let tally = done ?? startAfter(plan);
    setDone(tally);
    // A difference that a job reports after the preview must not be accepted unseen.
    const body = { ...toBody(choices), differences: plan && listPreviewed(plan.totals) };
    for await (tally of runBulk({ topic, body, ...continueFrom(tally) }, lifetime)) setDone(tally);
    return `${tally.step.nextCursor === null ? '' : 'Stopped. '}${describeResult(tally)}`;
  };
  const hasOtherBodies = plan?.totals.conflicts?.some(({ kind }) => kind === 'other-bodies');
  return (
    <Dialog
      title="Accept changed steps"
      action={total > 0 ? `Accept for ${plural(total, 'job')}` : 'Accept'}
      isBlocked={total === 0}
      closeLabel={done ? 'Stop' : 'Cancel'}
      submit={submit}
      onClose={onClose}
    >
      <p>
        The jobs of <Name text={topic} /> continue with the code that is deployed now. Accept only a
        deliberate change.
      </p>
      {error === undefined ? <Plan plan={plan} /> : <Problem error={error} />}
      {(choices.matchByPosition || hasOtherBodies) && (
        <label class="check">
          <input
            type="checkbox"
            checked={choices.matchByPosition}
            disabled={done !== undefined}
            onInput={({ currentTarget }) =>
              setChoices({ ...choices, matchByPosition: currentTarget.checked })
            }
          />{' '}
          {BY_POSITION}
        </label>
      )}
      <AnsweredChoice
        preview={plan?.totals}
        isIncluded={choices.includeAnswered}
        onChange={
          done ? undefined : (includeAnswered) => setChoices({ ...choices, includeAnswered })
        }
      />
      {done && <progress aria-label="Progress" max={total} value={done.totals.changed} />}
    </Dialog>
  );
}

const NARROWING = 'To accept only some differences, use rrmq jobs accept with --difference.';

function Plan({ plan }: { plan: BulkProgress | undefined }) {
  const { conflicts = [], refusal } = plan?.totals ?? {};
  if (plan === undefined || conflicts.length + plan.totals.matched === 0) {
    return (
      <p class="banner" role="status">
        {plan ? 'No job has a conflict.' : 'Counting…'}
      </p>
    );
  }
  const acceptable = listAcceptable(plan.totals);
  return (
    <>
      {conflicts.map((group) => (
        <Difference key={group.id} {...group} />
      ))}
      {describeAcceptance(plan.totals).map((note) => (
        <p key={note} class="banner warn">
          {note}
        </p>
      ))}
      {refusal !== undefined && (
        <p class="banner warn">
          The topic does not accept some of the dead jobs, so they stay unchanged. Check whether it
          is paused, is full or has a job size limit.
        </p>
      )}
      <CascadeNotice result={plan.totals} />
      {acceptable.length > 1 && <p class="muted">{NARROWING}</p>}
    </>
  );
}

function Difference({ kind, jobs, topic, messageId, calls, added, total = 0 }: ConflictGroup) {
  const subject = (
    <>
      {plural(jobs, 'job')}, such as <a href={messageHref(topic, messageId)}>{messageId}</a>
    </>
  );
  if (calls === undefined && kind !== 'missing-calls') {
    return (
      <p class="banner">
        {subject}, cannot be accepted, because {explainObstacle(kind, `select “${BY_POSITION}”`)}
      </p>
    );
  }
  return (
    <div>
      <p>
        {kind === 'other-bodies'
          ? 'The handler passes other bodies to this call'
          : 'The handler has not repeated these recorded calls'}{' '}
        of {subject}:
      </p>
      <Calls calls={calls} total={total} />
      {added && (
        <>
          <p>It makes these new calls instead, which will run:</p>
          <Calls calls={added} total={0} />
        </>
      )}
    </div>
  );
}

function Calls({ calls = [], total }: { calls: ConflictGroup['calls']; total: number }) {
  return (
    <ul class="calls">
      {calls.map(({ name, kind }) => (
        <li key={name}>
          <b>
            <Name text={name} />
          </b>{' '}
          <small class="muted">{kind}</small>
        </li>
      ))}
      {total > calls.length && <li>and {plural(total - calls.length, 'later call')}</li>}
    </ul>
  );
}
