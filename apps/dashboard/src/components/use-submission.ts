// Runs the request of a dialog. A request outlives its dialog, which the user can close with a
// button, with Escape or by navigating, so its outcome needs a place outside the dialog.
import type { RefObject } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { noteChange, pause } from '../polling.ts';
import { Submissions } from '../repeats.ts';
import { keepNotice, messageOf, notify, withdrawNotice } from './notices.tsx';

/**
 * A preview cannot be confirmed this soon after it appears. Browsers do not mark a second tap or
 * key press as a repeat.
 */
const DOUBLE_PRESS_MS = 500;

/** A faster request shows no waiting state, which would only flicker. */
const SLOW_MS = 400;

/** Resolves to a success message, which closes the dialog, or to `undefined`, which keeps it open. */
type Submit = () => Promise<string | undefined>;

type Outcome = { readonly result: string | undefined } | { readonly error: unknown };

interface State {
  readonly isBusy?: boolean;
  /** Whether the request has been in flight for `SLOW_MS`. */
  readonly isSlow?: boolean;
  readonly error?: unknown;
}

/** The heading of the notices about one request. */
interface Subject {
  readonly key: symbol;
  readonly title: string;
}

/** Waits for an outcome. Meanwhile, the browser asks before it unloads the page. */
async function settle(request: Promise<string | undefined>): Promise<Outcome> {
  const askFirst = (event: BeforeUnloadEvent): void => event.preventDefault();
  addEventListener('beforeunload', askFirst);
  try {
    return { result: await request };
  } catch (error) {
    return { error };
  } finally {
    removeEventListener('beforeunload', askFirst);
  }
}

/** Closing a dialog aborts only the reads that precede its change. */
const describeFailure = (error: unknown): string =>
  error instanceof DOMException && error.name === 'AbortError'
    ? 'Nothing was changed, because the dialog was closed before it sent the change.'
    : messageOf(error);

/** Reports an outcome that the user may no longer be watching for, so its notice stays. */
function reportAfterClose(subject: Subject, outcome: Outcome): void {
  if ('error' in outcome)
    keepNotice({ ...subject, text: describeFailure(outcome.error), isBad: true });
  else if (outcome.result === undefined) withdrawNotice(subject.key);
  else keepNotice({ ...subject, text: outcome.result });
  noteChange();
}

export function useSubmission(
  dialog: RefObject<HTMLDialogElement | null>,
  title: string,
): State & { readonly run: (submit: Submit) => Promise<void> } {
  const [state, setState] = useState<State>({});
  const [submissions] = useState(() => new Submissions());
  const inFlight = useRef<Subject | undefined>(undefined);
  useLayoutEffect(
    () => () => {
      if (inFlight.current) keepNotice({ ...inFlight.current, text: 'Waiting for the outcome…' });
    },
    [],
  );
  const run = async (submit: Submit): Promise<void> => {
    if (state.isBusy === true) return;
    setState({ isBusy: true });
    const subject = { key: Symbol(title), title: title.replace(/\?$/, '') };
    inFlight.current = subject;
    const timer = setTimeout(() => setState({ isBusy: true, isSlow: true }), SLOW_MS);
    const outcome = await settle(submissions.run(submit));
    clearTimeout(timer);
    inFlight.current = undefined;
    if (!dialog.current?.open) {
      reportAfterClose(subject, outcome);
    } else if ('error' in outcome) {
      setState({ isBusy: false, error: outcome.error });
    } else if (outcome.result === undefined) {
      setState({ isBusy: true });
      await pause(DOUBLE_PRESS_MS);
      setState({ isBusy: false });
    } else {
      setState({ isBusy: false });
      dialog.current.close();
      notify(outcome.result);
      noteChange();
    }
  };
  return { ...state, run };
}
