import type { ComponentChildren, VNode } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { noteChange } from '../polling.ts';
import { Problem, messageOf, notify } from './notices.tsx';
import { useSubmission } from './use-submission.ts';

export const onSubmit = (submit: (form: FormData) => void) => (event: SubmitEvent) => {
  event.preventDefault();
  submit(new FormData(event.target as HTMLFormElement));
};

/** Reads a field exactly as it was typed. */
export function exactTextOf(form: FormData, name: string): string {
  const value = form.get(name);
  return typeof value === 'string' ? value : '';
}

/** Reads a field without surrounding whitespace, which pasted text often has, and which would create a look-alike name. */
export const textOf = (form: FormData, name: string): string => exactTextOf(form, name).trim();

/** Reads a numeric field. Returns `undefined` if the field is empty or absent. */
export function numberOf(form: FormData, name: string): number | undefined {
  const text = textOf(form, name);
  return text === '' ? undefined : Number(text);
}

/**
 * Returns typed text without surrounding whitespace, or `original` if it was not edited. An `input` element strips line
 * breaks, so the comparison ignores line breaks.
 */
export const trimEdited = (typed: string, original: string): string =>
  typed === original.replaceAll(/[\r\n]/g, '') ? original : typed.trim();

/** Reads a text field, or returns `original` if the field was not edited. */
export const editedTextOf = (form: FormData, name: string, original = ''): string =>
  trimEdited(exactTextOf(form, name), original);

/** Parses JSON typed by the user. `subject` is the start of the error message, such as "The body is". */
export function parseJson(subject: string, text: string): unknown {
  if (text.trim() === '')
    throw new SyntaxError(`${subject} empty. Enter a JSON value, such as {}.`);
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new SyntaxError(`${subject} not valid JSON: ${messageOf(error)}`, { cause: error });
  }
}

export function Field(props: {
  label: string;
  hint?: string | undefined;
  children: ComponentChildren;
}) {
  return (
    <label class="field">
      <span>{props.label}</span>
      {props.children}
      {props.hint !== undefined && <small class="muted">{props.hint}</small>}
    </label>
  );
}

/** Runs a button's action and shows the result or the error as a notification. */
export function act(work: () => Promise<string>): void {
  void work()
    .then(notify, (error: unknown) => notify(messageOf(error), true))
    .finally(noteChange);
}

/**
 * Makes a double click or a held Enter key one action. The repeat would otherwise press whatever the first press has put
 * in its place, such as Apply after Preview, or a control of a dialog that has just opened.
 */
export function ignoreRepeatedPresses(): void {
  const ignore = (event: Event): void => {
    event.preventDefault();
    event.stopPropagation();
  };
  // Users turn several pages with quick clicks.
  const isRepeatedClick = ({ detail, target }: MouseEvent): boolean =>
    detail > 1 && !(target instanceof Element && target.closest('nav.pager'));
  addEventListener('click', (event) => isRepeatedClick(event) && ignore(event), { capture: true });
  const isHeldEnter = ({ key, repeat, target }: KeyboardEvent): boolean =>
    repeat && key === 'Enter' && !(target instanceof HTMLTextAreaElement);
  addEventListener('keydown', (event) => isHeldEnter(event) && ignore(event), { capture: true });
}

export interface DialogProps {
  readonly onClose: () => void;
}

interface FormDialogProps extends DialogProps {
  readonly title: string;
  /** Label of the submit button. If omitted, the dialog has no submit button. */
  readonly action?: string | undefined;
  readonly isDangerous?: boolean;
  readonly isBlocked?: boolean;
  /** Label of the close button. Defaults to "Cancel". Use "Stop" only if closing ends the work in progress. */
  readonly closeLabel?: string;
  /** Submits the form. Resolves to a success message, which closes the dialog, or to `undefined`, which keeps it open. */
  readonly submit?: (form: FormData) => Promise<string | undefined>;
  readonly children: ComponentChildren;
}

/** Renders a form in a native modal `dialog`, which traps the focus, closes on Escape and restores the focus afterward. */
export function Dialog(props: FormDialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const { isBusy, isSlow, error, run } = useSubmission(dialog, props.title);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  // Scroll to the bottom after submitting, because the error or preview may be out of view in a long form.
  useLayoutEffect(() => {
    if (isBusy === false) dialog.current?.scrollTo(0, dialog.current.scrollHeight);
  }, [isBusy]);
  // A label such as "Cancel" or "Keep job" would promise to take back a request that has been sent.
  const isPastCanceling = isSlow === true && props.closeLabel !== 'Stop';
  return (
    <dialog ref={dialog} aria-labelledby={titleId} onClose={props.onClose}>
      <form onSubmit={onSubmit((form) => void run(async () => props.submit?.(form)))}>
        <h2 id={titleId}>{props.title}</h2>
        {props.children}
        <Problem error={error} />
        {isPastCanceling && (
          <p class="muted" role="status">
            Waiting for the cluster. If you close this dialog, the request can still take effect,
            and a notification reports its outcome.
          </p>
        )}
        <div class="buttons">
          <button type="button" onClick={() => dialog.current?.close()}>
            {isPastCanceling ? 'Close' : (props.closeLabel ?? 'Cancel')}
          </button>
          {props.action !== undefined && (
            <button
              class={props.isDangerous ? 'danger' : 'primary'}
              disabled={props.isBlocked === true}
              aria-disabled={isBusy === true}
            >
              {props.action}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

interface OpenerProps {
  readonly label: string;
  readonly kind?: 'primary' | 'quiet';
  /** Label for screen readers, for when several buttons have the same visible label. */
  readonly fullLabel?: string;
  readonly dialog: (onClose: () => void) => VNode;
}

/** A button that opens a dialog. */
export function DialogButton({ label, kind, fullLabel, dialog }: OpenerProps) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button class={kind} aria-label={fullLabel} onClick={() => setOpen(true)}>
        {label}
      </button>
      {isOpen && dialog(() => setOpen(false))}
    </>
  );
}
