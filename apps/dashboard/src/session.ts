import type { Caller, ScopeKind } from '@rrmq/contract';
import { call, credentials, noteMembers } from './api.ts';
import { Store } from './store.ts';

interface Session {
  /** The current user's permissions, or `undefined` when logged out. */
  readonly caller?: Caller;
  /** Whether the dashboard has finished checking if a login is required. */
  readonly isKnown: boolean;
  /** The error that ended the previous session or caused the last login to fail. */
  readonly error?: unknown;
}

export const session = new Store<Session>({ isKnown: false });

/** Starts a session. The token is optional if the node allows anonymous access and has no admin token configured. */
export async function logIn(token?: string): Promise<void> {
  credentials.token = token;
  const caller = await call<'getCaller'>('caller');
  if (!caller.hasToken && (caller.adminTokenSet || caller.scopes.length === 0)) return logOut();
  noteMembers((await call<'getCluster'>('cluster')).members);
  return session.set({ caller, isKnown: true });
}

export function logOut(error?: unknown): void {
  credentials.token = undefined;
  session.set({ isKnown: true, error });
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
  return isAdmin() || session.value.caller?.scopes.some(allows) === true;
}
