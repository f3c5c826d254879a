import { createHash, randomBytes } from 'node:crypto';
import { type Access, type Scope, parseScope, scopeKinds } from '@rrmq/contract';
import type { ClientToken } from '@rrmq/queue';

const ID_BYTES = 6;
/** Nobody finds 160 bits by trying: a plain hash of them keeps the secret as well as a slow one would. */
const SECRET_BYTES = 20;

const TOKEN = /^rrmq_([A-Za-z0-9]+)_([A-Za-z0-9]+)$/;

interface NewToken {
  readonly id: string;
  /** `rrmq_<id>_<secret>`: for the client, and nobody else. */
  readonly text: string;
  readonly digest: Buffer;
}

export function newToken(): NewToken {
  const id = randomBytes(ID_BYTES).toString('hex');
  const secret = randomBytes(SECRET_BYTES).toString('hex');
  return { id, text: `rrmq_${id}_${secret}`, digest: digestOf(secret) };
}

/** What a text says that has the form of a token; `undefined` for any other. */
export function readToken(text: string): { id: string; digest: Buffer } | undefined {
  const [, id, secret] = TOKEN.exec(text) ?? [];
  if (id === undefined || secret === undefined) return undefined;
  return { id, digest: digestOf(secret) };
}

export const digestOf = (secret: string): Buffer => createHash('sha256').update(secret).digest();

/** What a caller may do. */
export interface Grant {
  /** Whether it was given for a token, not for want of a lock. */
  readonly hasToken: boolean;
  /** From this time of the log on it is worth nothing; `Infinity`: never. */
  readonly expiresAt: number;
  /** What `may` allows, as a token would say it. */
  readonly scopes: readonly string[];
  /** `topic`: what a call is about, when it is about one. */
  may(access: Access, topic?: string): boolean;
}

/** The grant of a client without a token where none is needed: all that is not for operators. */
export const ANYBODY: Grant = {
  hasToken: false,
  expiresAt: Infinity,
  scopes: scopeKinds.map((kind) => `${kind}:*`),
  may: (access) => access !== 'admin',
};

/** The grant of a client that was not judged yet: nothing. */
export const NOBODY: Grant = { ...ANYBODY, scopes: [], may: () => false };

/** The grant of an operator on the node's own machine, where no admin token is set. */
export const LOCAL_OPERATOR: Grant = { ...ANYBODY, scopes: ['admin'], may: () => true };

export const OPERATOR: Grant = { ...LOCAL_OPERATOR, hasToken: true };

/** The grant of a client token. */
export function grantOf({ scopes, expiresAt = Infinity }: ClientToken): Grant {
  const parsed = scopes.map((text) => parseScope(text)).filter((scope) => scope !== undefined);
  if (parsed.some(({ kind }) => kind === 'admin')) return { ...OPERATOR, expiresAt };
  return {
    hasToken: true,
    expiresAt,
    scopes,
    may: (access, topic) => parsed.some((scope) => allows(scope, access, topic)),
  };
}

function allows(scope: Scope, access: Access, topic: string | undefined): boolean {
  if (scope.kind === 'admin') return true;
  const isAny = access === 'any-token' || access === 'open';
  if (topic === undefined) return isAny;
  if (!isAny && scope.kind !== access) return false;
  return scope.isPrefix ? topic.startsWith(scope.topic) : topic === scope.topic;
}
