import {
  SHA_256,
  U64,
  U64_OR_NONE,
  listOf,
  struct,
  textWithin,
  toBytes,
  u32Within,
  u64From,
  where,
} from '../bytes/layout.ts';
import {
  CLIENT_TOKENS_MAX,
  KEY_BYTES_MAX,
  SCOPES_BYTES_MAX,
  SCOPES_MAX,
  TOKEN_ID_LENGTH_MAX,
} from '../limits.ts';
import { RowKind, u8Text } from '../store/keys.ts';
import type { ClientToken, ClientTokensView } from '../views/queue-view.ts';
import type { Rows } from './persistence/rows.ts';

/** Distinguishes active tokens from tokens that are being restored from a backup. These numbers are stored on disk. */
export const TokenPart = { active: 0, restoring: 1 } as const;
export type TokenPart = (typeof TokenPart)[keyof typeof TokenPart];

/**
 * The client tokens. All of them are kept in memory, because every request looks up a token. Times are wall-clock
 * times.
 */
export class ClientTokens implements ClientTokensView {
  readonly #rows: Rows;
  readonly #tokens = new Map<string, ClientToken>();
  /** The tokens from a backup, which stay inactive until the restore finishes. */
  readonly #restoring = new Map<string, ClientToken>();
  #required = false;
  /** The highest `order` assigned so far. It resets to 0 when the last token is deleted. */
  #lastOrder = 0;
  #version = {};
  /** Cached result of `nextExpiry`. */
  #next: { readonly at: number | undefined } | undefined;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  get required(): boolean {
    return this.#required;
  }

  get version(): object {
    return this.#version;
  }

  get size(): number {
    return this.#tokens.size;
  }

  get lastOrder(): number {
    return this.#lastOrder;
  }

  /** Whether tokens are neither in use nor required, so that there is nothing to store. */
  get isUnused(): boolean {
    return !this.#required && this.#tokens.size === 0 && this.#restoring.size === 0;
  }

  find(id: string): ClientToken | undefined {
    return this.#tokens.get(id);
  }

  list(): ClientToken[] {
    return [...this.#tokens.values()].toSorted(byOrder);
  }

  /** Returns the earliest token expiry time after `now`. */
  nextExpiry(now: number): number | undefined {
    if (this.#next === undefined || (this.#next.at ?? Infinity) <= now) {
      let next = Infinity;
      for (const { expiresAt = 0 } of this.#tokens.values()) {
        if (expiresAt > now && expiresAt < next) next = expiresAt;
      }
      this.#next = { at: next === Infinity ? undefined : next };
    }
    return this.#next.at;
  }

  /**
   * Invalidates the cached expiry time after a clock change. Such a change can expire tokens early or make them valid
   * again.
   */
  clocksSet(): void {
    this.#next = undefined;
  }

  setRequired(required: boolean): void {
    this.#required = required;
    this.#changed();
  }

  /**
   * Adds a token. If `CLIENT_TOKENS_MAX` is reached, evicts the token that expired first. Returns false if the limit is
   * reached and no token has expired.
   */
  add(token: Omit<ClientToken, 'order'>): boolean {
    if (this.#tokens.size >= CLIENT_TOKENS_MAX && !this.#forgetExpired(token.createdAt)) {
      return false;
    }
    this.#append(token);
    return true;
  }

  /** Deletes a token. Returns false if it does not exist. */
  delete(id: string): boolean {
    if (!this.#tokens.delete(id)) return false;
    this.#rows.delete(keyOf(TokenPart.active, id));
    // `lastOrder` is not stored when there are no tokens. Reset it so that this node matches a node that has restarted.
    if (this.#tokens.size === 0) this.#lastOrder = 0;
    this.#changed();
    return true;
  }

  /** Adds a token from a backup. Returns false if active and restored tokens together would exceed the limit. */
  restore(token: ClientToken): boolean {
    if (this.#tokens.size + this.#restoring.size >= CLIENT_TOKENS_MAX) return false;
    this.#put(TokenPart.restoring, token);
    return true;
  }

  /**
   * Activates the restored tokens alongside the existing ones. Activating 10,000 tokens takes about as long as
   * restoring one backup chunk.
   */
  endRestore(): void {
    const restored = [...this.#restoring.values()].toSorted(byOrder);
    this.dropRestored();
    for (const token of restored) if (!this.#tokens.has(token.id)) this.#append(token);
  }

  dropRestored(): void {
    for (const id of this.#restoring.keys()) this.#rows.delete(keyOf(TokenPart.restoring, id));
    this.#restoring.clear();
  }

  /** Loads the token settings from the store's meta record. The tokens themselves are added by `load`. */
  resume({ required, lastOrder }: { required: boolean; lastOrder: number }): void {
    this.#lastOrder = lastOrder;
    this.setRequired(required);
  }

  load(part: TokenPart, token: ClientToken): void {
    this.#partOf(part).set(token.id, token);
    this.#changed();
  }

  #append(token: Omit<ClientToken, 'order'>): void {
    this.#lastOrder += 1;
    this.#put(TokenPart.active, { ...token, order: this.#lastOrder });
  }

  #put(part: TokenPart, token: ClientToken): void {
    this.load(part, token);
    this.#rows.put(keyOf(part, token.id), toBytes(TOKEN_ROW, token));
  }

  #partOf(part: TokenPart): Map<string, ClientToken> {
    return part === TokenPart.active ? this.#tokens : this.#restoring;
  }

  #forgetExpired(now: number): boolean {
    let first: ClientToken | undefined;
    for (const token of this.list()) {
      const { expiresAt = Infinity } = token;
      if (expiresAt <= now && expiresAt < (first?.expiresAt ?? Infinity)) first = token;
    }
    return first !== undefined && this.delete(first.id);
  }

  #changed(): void {
    this.#version = {};
    this.#next = undefined;
  }
}

const byOrder = (a: ClientToken, b: ClientToken): number => a.order - b.order;

const keyOf = (part: TokenPart, id: string): string =>
  u8Text(RowKind.clientToken) + u8Text(part) + id;

export const isTokenId = (id: string): boolean =>
  /^[A-Za-z0-9]+$/.test(id) && id.length <= TOKEN_ID_LENGTH_MAX;

export const TOKEN_ID = where(textWithin(1, TOKEN_ID_LENGTH_MAX), isTokenId);
export const TOKEN_NAME = textWithin(1, KEY_BYTES_MAX);
export const SCOPES = where(
  listOf(u32Within(1, SCOPES_MAX), textWithin(1, SCOPES_BYTES_MAX)),
  (scopes) => Buffer.byteLength(scopes.join('')) <= SCOPES_BYTES_MAX,
);

export const TOKEN_ROW = struct<Omit<ClientToken, 'id'>>({
  order: u64From(1),
  createdAt: U64,
  expiresAt: U64_OR_NONE,
  digest: SHA_256,
  name: TOKEN_NAME,
  scopes: SCOPES,
});
