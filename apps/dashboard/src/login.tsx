import { useState } from 'preact/hooks';
import { Field, onSubmit, textOf } from './components/forms.tsx';
import { Problem } from './components/notices.tsx';
import { logIn, logOut, session } from './session.ts';
import { useStore } from './store.ts';

export function Login() {
  const { error, adminTokenSet } = useStore(session);
  const [isBusy, setBusy] = useState(false);
  const submit = (form: FormData): void => {
    setBusy(true);
    const token = textOf(form, 'token');
    const done = /^[!-~]+$/.test(token)
      ? logIn(token, form.has('keep'))
      : Promise.reject(
          new Error('That is not a valid token. Tokens are ASCII and contain no spaces.'),
        );
    void done.catch(logOut).finally(() => setBusy(false));
  };
  return (
    <form class="card login" onSubmit={onSubmit(submit)}>
      <h1>Log in</h1>
      {adminTokenSet === false && (
        <p class="muted">
          This node has no admin token. To create a client token, run{' '}
          <code>rrmq token create NAME admin</code> on the node's machine.
        </p>
      )}
      {/* Password managers need a user name to save the token under. */}
      <input name="user" autocomplete="username" value="rrmq" hidden />
      <Field
        label="Token"
        hint={
          adminTokenSet === false
            ? 'Enter a client token.'
            : 'Enter the admin token or a client token.'
        }
      >
        <input name="token" type="password" autocomplete="current-password" required autofocus />
      </Field>
      <label class="check">
        <input type="checkbox" name="keep" aria-describedby="keep-hint" /> Stay logged in for this
        tab
      </label>
      <small class="muted" id="keep-hint">
        The token then survives a reload. A browser can reopen a closed tab, so log out on a shared
        computer.
      </small>
      <Problem error={error} />
      <button class="primary" disabled={isBusy}>
        Log in
      </button>
    </form>
  );
}
