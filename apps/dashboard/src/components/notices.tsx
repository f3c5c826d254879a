// Notifications, error banners and empty states.
import type { ComponentChildren } from 'preact';
import { useRef } from 'preact/hooks';
import { Store, useStore } from '../store.ts';

const SHOWN_MS = 6000;

interface Notice {
  /** A notice replaces the earlier one that has the same key. */
  readonly key: symbol;
  readonly title?: string;
  readonly text: string;
  readonly isBad?: boolean;
}

const notices = new Store<readonly Notice[]>([]);

const remove = (notice: Notice): void =>
  notices.set(notices.value.filter((each) => each !== notice));

export const withdrawNotice = (key: symbol): void =>
  notices.set(notices.value.filter((each) => each.key !== key));

/** Shows a notice until the user dismisses it. */
export const keepNotice = (notice: Notice): void =>
  notices.set([...notices.value.filter(({ key }) => key !== notice.key), notice]);

const LATEST_ACTION = Symbol('latest action');

/** Reports the action that the user has just taken, in place of the previous one. */
export function notify(text: string, isBad = false): void {
  const notice = { key: LATEST_ACTION, text, isBad };
  keepNotice(notice);
  // Errors stay visible until the user dismisses them.
  if (!isBad) setTimeout(() => remove(notice), SHOWN_MS);
}

export const messageOf = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);

export function Notices() {
  return (
    <aside class="notices" aria-label="Notifications" aria-live="polite">
      {useStore(notices).map((notice) => (
        <p key={notice.key} class={notice.isBad ? 'notice bad' : 'notice'}>
          <span>
            {notice.title !== undefined && <b>{notice.title}: </b>}
            <span>{notice.text}</span>
          </span>
          <button class="quiet" onClick={() => remove(notice)}>
            Close
          </button>
        </p>
      ))}
    </aside>
  );
}

export function Problem({ error }: { error: unknown }) {
  return error === undefined ? null : (
    <p class="banner bad" role="alert">
      {messageOf(error)}
    </p>
  );
}

export function Stale() {
  return (
    <p class="banner warn">
      The leader is unavailable. This data comes from a single node and may be out of date.
    </p>
  );
}

/** Warns that a change to a schedule or a subscription from a configuration file does not last. */
export function ManagedNotice({ noun }: { noun: string }) {
  return (
    <p class="banner warn">
      A configuration file manages this {noun}. Change that file too, or the next{' '}
      <code>rrmq apply</code> can undo your change.
    </p>
  );
}

export function Empty({ title, children }: { title: string; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <p class="title">{title}</p>
      {children}
    </div>
  );
}

/** Shows a shell command with a copy button. */
export function CommandLine({ line }: { line: string }) {
  const code = useRef<HTMLElement>(null);
  const copy = async (): Promise<void> => {
    if (code.current !== null) getSelection()?.selectAllChildren(code.current);
    await navigator.clipboard.writeText(line);
    notify('Copied.');
  };
  // The Clipboard API requires HTTPS, so fall back to selecting the text.
  const select = () =>
    copy().catch(() => notify('The command is selected. Press Ctrl+C or ⌘C to copy it.'));
  return (
    <div class="command">
      <code ref={code}>{line}</code>
      <button type="button" onClick={() => void select()}>
        Copy
      </button>
    </div>
  );
}
