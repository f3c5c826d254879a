import type { Caller, ScopeKind } from '@rrmq/contract/internal';
import { call, credentials, noteMembers } from './api.ts';
import { withStorage } from './storage.ts';
import { Store } from './store.ts';

interface Session {
  /** The current user's permissions, or `undefined` when logged out. */
  readonly caller?: Caller;
  /** Whether the dashboard has finished checking if a login is required. */
  readonly isKnown: boolean;
  /** Whether the node has an admin token, once the node has said so. */
  readonly adminTokenSet?: boolean | undefined;
  /** The error that ended the previous session or caused the last login to fail. */
  readonly error?: unknown;
}

export const session = new Store<Session>({ isKnown: false });

/** A proxy can serve several clusters from one origin, and each must get only its own token. */
const TOKEN_KEY = `rrmq-token ${location.pathname}`;

const METRICS_ONLY =
  'This token has only the metrics scope, which is for /metrics. Log in with a token that has a scope for a topic.';

function keepToken(token: string | undefined): void {
  withStorage('sessionStorage', (storage) =>
    token === undefined ? storage.removeItem(TOKEN_KEY) : storage.setItem(TOKEN_KEY, token),
  );
}

/**
 * Starts a session. The token is optional if the node allows anonymous access and has no admin token configured. With
 * `isKept`, an accepted token survives a reload of this tab.
 */
export async function logIn(token: string | undefined, isKept: boolean): Promise<void> {
  credentials.token = token;
  const caller = await call<'getCaller'>('caller');
  const { hasToken, adminTokenSet, scopes } = caller;
  session.set({ ...session.value, adminTokenSet });
  if (!hasToken && (adminTokenSet || scopes.length === 0)) return logOut();
  if (scopes.every((scope) => scope === 'metrics')) return logOut(new Error(METRICS_ONLY));
  noteMembers((await call<'getCluster'>('cluster')).members);
  keepToken(isKept ? token : undefined);
  return session.set({ caller, adminTokenSet, isKnown: true });
}

/** Starts the session of a page that has just loaded, with the token that this tab has kept, if any. */
export async function resumeSession(): Promise<void> {
  const token = withStorage('sessionStorage', (storage) => storage.getItem(TOKEN_KEY)) ?? undefined;
  try {
    await logIn(token, true);
  } catch (error) {
    // A rejection has already logged out. After any other error, the next reload tries the token again.
    endSession(error);
  }
}

export function logOut(error?: unknown): void {
  keepToken(undefined);
  endSession(error);
}

function endSession(error: unknown): void {
  credentials.token = undefined;
  session.set({ adminTokenSet: session.value.adminTokenSet, isKnown: true, error });
}

credentials.onUnauthorized = logOut;

export const isAdmin = (): boolean => session.value.caller?.scopes.includes('admin') === true;

/**
 * Returns whether the user has the `kind` scope for `topic`, or for any topic if `topic` is omitted. This only decides
 * which controls are shown. Access is enforced by the nodes.
 */
export function may(kind: ScopeKind, topic?: string): boolean {
  const allows = (scope: string): boolean => {
    if (!scope.startsWith(`${kind}:`)) return false;
    const pattern = scope.slice(kind.length + 1);
    if (topic === undefined) return true;
    return pattern.endsWith('*') ? topic.startsWith(pattern.slice(0, -1)) : topic === pattern;
  };
  if (kind === 'read' && may('receive', topic)) return true;
  if (kind === 'control' && may('manage', topic)) return true;
  return isAdmin() || session.value.caller?.scopes.some(allows) === true;
}
