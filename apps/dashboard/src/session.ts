import type { Caller, ScopeKind } from '@rrmq/contract';
import { call, credentials, noteMembers } from './api.ts';
import { Store } from './store.ts';

interface Session {
  /** `undefined`: nobody is logged in. */
  readonly caller?: Caller;
  /** The node has said whether a log-in is needed. */
  readonly isKnown: boolean;
  /** Why the last session ended. */
  readonly error?: unknown;
}

export const session = new Store<Session>({ isKnown: false });

/** Without a token it succeeds where the node has no admin token and requires none. */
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

credentials.onRefused = logOut;

export const isAdmin = (): boolean => session.value.caller?.scopes.includes('admin') === true;

/** Whether the caller may do this with the topic; without one, with any topic. Nodes decide: this only hides buttons. */
export function may(kind: ScopeKind, topic?: string): boolean {
  const allows = (scope: string): boolean => {
    if (!scope.startsWith(`${kind}:`)) return false;
    const pattern = scope.slice(kind.length + 1);
    if (topic === undefined) return true;
    return pattern.endsWith('*') ? topic.startsWith(pattern.slice(0, -1)) : topic === pattern;
  };
  return isAdmin() || session.value.caller?.scopes.some(allows) === true;
}
