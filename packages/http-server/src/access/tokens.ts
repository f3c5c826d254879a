import { createHash, hkdfSync, randomBytes } from 'node:crypto';
import { type Access, type Scope, parseScope } from '@rrmq/contract/internal';
import type { ClientToken } from '@rrmq/queue/internal';

const ID_BYTES = 6;
/** A 160-bit secret cannot be brute-forced, so a fast hash function is safe for storing the secret. */
const SECRET_BYTES = 20;

const TOKEN = /^rrmq_([A-Za-z0-9]+)_([A-Za-z0-9]+)$/;

interface NewToken {
  readonly id: string;
  /** The full token, `rrmq_<id>_<secret>`. The token is returned to the client and never stored. */
  readonly text: string;
  readonly digest: Buffer;
}

export function newToken(): NewToken {
  const id = randomBytes(ID_BYTES).toString('hex');
  const secret = randomBytes(SECRET_BYTES).toString('hex');
  return { id, text: `rrmq_${id}_${secret}`, digest: digestOf(secret) };
}

/** Parses a token into its ID and the hash of its secret. Returns `undefined` if the text is not in the token format. */
export function readToken(text: string): { id: string; digest: Buffer } | undefined {
  const [, id, secret] = TOKEN.exec(text) ?? [];
  if (id === undefined || secret === undefined) return undefined;
  return { id, digest: digestOf(secret) };
}

export const digestOf = (secret: string): Buffer => createHash('sha256').update(secret).digest();

/**
 * Derives the secret that signs a token's SQS and SNS requests. The hash is replicated and backed up but the cluster
 * secret is not, so neither the log nor a backup is enough to sign a request.
 */
export const secretAccessKeyOf = (digest: Buffer, clusterSecret: string): string =>
  Buffer.from(hkdfSync('sha256', clusterSecret, digest, 'rrmq access key', SECRET_BYTES)).toString(
    'hex',
  );

/** A client token in the form of AWS credentials. */
export interface AccessKey {
  /** The token's ID. */
  readonly id: string;
  readonly secret: string;
  readonly grant: Grant;
}

/** A client's permissions. */
export interface Grant {
  /** False if access was granted only because no token is required. */
  readonly hasToken: boolean;
  /** Owns the client's idempotency keys. Tokens with the same scopes share it, so a retry survives a token rotation. */
  readonly identity: string;
  /** The ID of the client token, if the grant comes from one. */
  readonly tokenId?: string;
  /** When the grant expires, in ms since the Unix epoch, or `Infinity` if it never does. */
  readonly expiresAt: number;
  /** The same permissions that `may` checks, expressed as token scopes. */
  readonly scopes: readonly string[];
  /** Returns whether the client has the given level of access. Pass `topic` if the request refers to a topic. */
  may(access: Access, topic?: string): boolean;
}

/**
 * The grant for an anonymous client when tokens are not required. This grant allows everything except admin requests.
 */
export const ANONYMOUS: Grant = {
  hasToken: false,
  identity: 'anonymous',
  expiresAt: Infinity,
  scopes: ['publish:*', 'receive:*', 'manage:*'],
  may: (access) => access !== 'admin',
};

/** The grant for a client that has not been authorized yet. This grant allows nothing. */
export const NO_ACCESS: Grant = { ...ANONYMOUS, scopes: [], may: () => false };

/** The grant for a client on the node's own machine when no admin token is set. */
export const LOCAL_OPERATOR: Grant = { ...ANONYMOUS, scopes: ['admin'], may: () => true };

export const OPERATOR: Grant = { ...LOCAL_OPERATOR, hasToken: true, identity: 'operator' };

export function grantOf({ id: tokenId, scopes, expiresAt = Infinity }: ClientToken): Grant {
  const identity = JSON.stringify(scopes.toSorted());
  const parsed = scopes.map((text) => parseScope(text)).filter((scope) => scope !== undefined);
  if (parsed.some(({ kind }) => kind === 'admin')) return { ...OPERATOR, tokenId, expiresAt };
  return {
    hasToken: true,
    identity,
    tokenId,
    expiresAt,
    scopes,
    may: (access, topic) => parsed.some((scope) => allows(scope, access, topic)),
  };
}

function allows(scope: Scope, access: Access, topic: string | undefined): boolean {
  if (scope.kind === 'admin') return true;
  const isAny = access === 'any-token' || access === 'open';
  if (topic === undefined) return isAny;
  if (scope.kind === 'metrics') return false;
  const isIncluded =
    (access === 'read' && scope.kind === 'receive') ||
    (access === 'control' && scope.kind === 'manage');
  if (!isAny && !isIncluded && scope.kind !== access) return false;
  return scope.isPrefix ? topic.startsWith(scope.topic) : topic === scope.topic;
}
