import { BOOLEAN, SHA_256, optional, u64From } from '../bytes/layout.ts';
import { type QueueResult, refused } from '../results/result.ts';
import { SCOPES, TOKEN_ID, TOKEN_NAME } from '../state/client-tokens.ts';
import { type QueueState, wallTime } from '../state/queue-state.ts';
import { defineCommand } from './definition.ts';

/** Commands that change who may call. They cannot be applied under an idempotency key. */
export type AccessCommand = CreateToken | DeleteToken | RequireTokens;

/** Grants scopes to the holder of a secret. The proposer makes both id and secret. */
export interface CreateToken {
  readonly kind: 'create-token';
  /** Letters and digits, 1 … `TOKEN_ID_LENGTH_MAX`. */
  readonly id: string;
  /** For people; 1 … `KEY_BYTES_MAX` bytes. */
  readonly name: string;
  /** SHA-256 of the secret, which is nowhere in the log. */
  readonly digest: Uint8Array;
  /** 1 … `SCOPES_MAX`, with `SCOPES_BYTES_MAX` bytes at most. What they mean is up to the caller. */
  readonly scopes: readonly string[];
  /** In ms since the Unix epoch, from 1; default: never. */
  readonly expiresAt?: number;
}

export const CREATE_TOKEN = defineCommand<CreateToken>({
  kind: 'create-token',
  number: 18,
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
  effect: 'shrinks',
  fields: { id: TOKEN_ID },
  apply({ tokens }, { id }) {
    if (!tokens.delete(id)) return refused('unknown-token');
    return { ok: true, kind: 'token-deleted', tokens: tokens.size };
  },
});

/** Says whether every call needs a token. */
export interface RequireTokens {
  readonly kind: 'require-tokens';
  readonly required: boolean;
}

export const REQUIRE_TOKENS = defineCommand<RequireTokens>({
  kind: 'require-tokens',
  number: 20,
  effect: 'shrinks',
  fields: { required: BOOLEAN },
  apply({ tokens }, { required }) {
    tokens.lock(required);
    return { ok: true, kind: 'tokens-required', tokens: tokens.size };
  },
});
