import { BOOLEAN, SHA_256, optional, u64From } from '../bytes/layout.ts';
import { type QueueResult, refused } from '../results/result.ts';
import { SCOPES, TOKEN_ID, TOKEN_NAME } from '../state/client-tokens.ts';
import { type QueueState, wallTime } from '../state/queue-state.ts';
import { defineCommand } from './definition.ts';

/** The commands that change access control. They cannot be used with an idempotency key. */
export type AccessCommand = CreateToken | DeleteToken | RequireTokens;

/** Creates a client token, which grants scopes to anyone who has its secret. The caller generates the ID and the secret. */
export interface CreateToken {
  readonly kind: 'create-token';
  /** 1 to `TOKEN_ID_LENGTH_MAX` letters and digits. */
  readonly id: string;
  /** A human-readable name of 1 to `KEY_BYTES_MAX` bytes. */
  readonly name: string;
  /** SHA-256 of the secret. The secret itself is never written to the log. */
  readonly digest: Uint8Array;
  /** 1 to `SCOPES_MAX` scopes that total at most `SCOPES_BYTES_MAX` bytes. The state machine does not interpret them. */
  readonly scopes: readonly string[];
  /** Expiry time in ms since the Unix epoch, at least 1. By default, the token never expires. */
  readonly expiresAt?: number;
}

export const CREATE_TOKEN = defineCommand<CreateToken>({
  kind: 'create-token',
  number: 18,
  feature: () => 'base',
  effect: 'grows',
  fields: {
    id: TOKEN_ID,
    name: TOKEN_NAME,
    digest: SHA_256,
    scopes: SCOPES,
    expiresAt: optional(1, u64From(1)),
  },
  apply: createToken,
});

function createToken(state: QueueState, command: CreateToken): QueueResult {
  const { id, name, digest, scopes, expiresAt } = command;
  const { tokens } = state;
  const createdAt = wallTime(state);
  if (tokens.find(id) !== undefined) return refused('token-exists');
  const token = { id, name, digest: Buffer.from(digest), scopes, createdAt, expiresAt };
  if (!tokens.add(token)) return refused('too-many-tokens');
  return { ok: true, kind: 'token-created', tokens: tokens.size };
}

export interface DeleteToken {
  readonly kind: 'delete-token';
  readonly id: string;
}

export const DELETE_TOKEN = defineCommand<DeleteToken>({
  kind: 'delete-token',
  number: 19,
  feature: () => 'base',
  effect: 'shrinks',
  fields: { id: TOKEN_ID },
  apply({ tokens }, { id }) {
    if (!tokens.delete(id)) return refused('unknown-token');
    return { ok: true, kind: 'token-deleted', tokens: tokens.size };
  },
});

/** Sets whether every request needs a token. */
export interface RequireTokens {
  readonly kind: 'require-tokens';
  readonly required: boolean;
}

export const REQUIRE_TOKENS = defineCommand<RequireTokens>({
  kind: 'require-tokens',
  number: 20,
  feature: () => 'base',
  effect: 'shrinks',
  fields: { required: BOOLEAN },
  apply({ tokens }, { required }) {
    tokens.setRequired(required);
    return { ok: true, kind: 'tokens-required', tokens: tokens.size };
  },
});
