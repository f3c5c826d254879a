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
import type { ClientToken, ClientTokensView } from '../queue-view.ts';
import { RowKind, u8Text } from '../store/keys.ts';
import type { Rows } from './rows.ts';

/** Which tokens a row belongs to: those in force, or those of a backup that is being restored. Numbers on disk. */
export const TokenPart = { inForce: 0, restoring: 1 } as const;
export type TokenPart = (typeof TokenPart)[keyof typeof TokenPart];

/** The tokens of the clients that may call, in memory as a whole: every call asks. All times are those of the wall clocks. */
export class ClientTokens implements ClientTokensView {
  readonly #rows: Rows;
  readonly #tokens = new Map<string, ClientToken>();
  /** Tokens that a backup has brought; nobody knows of them before the restore ends. */
  readonly #restoring = new Map<string, ClientToken>();
  #required = false;
  /** The highest order that was given since there was no token. */
  #lastOrder = 0;
  #version = {};
  /** When the next token expires, once that was looked for. */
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

  /** Whether there is nothing that a store would have to say of tokens. */
  get isUnused(): boolean {
    return !this.#required && this.#tokens.size === 0 && this.#restoring.size === 0;
  }

  find(id: string): ClientToken | undefined {
    return this.#tokens.get(id);
  }

  list(): ClientToken[] {
    return [...this.#tokens.values()].toSorted(byOrder);
  }

  /** When the next token expires, after `now`. */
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

  /** Clocks were set: tokens may expire sooner, or are in force again. */
  clocksSet(): void {
    this.#next = undefined;
  }

  lock(required: boolean): void {
    this.#required = required;
    this.#changed();
  }

  /** Adds a token. When there is no room, the one that expired first makes some; `false`: none has expired. */
  add(token: Omit<ClientToken, 'order'>): boolean {
    if (this.#tokens.size >= CLIENT_TOKENS_MAX && !this.#forgetExpired(token.createdAt)) {
      return false;
    }
    this.#append(token);
    return true;
  }

  /** Deletes a token; `false`: there is none with this id. */
  delete(id: string): boolean {
    if (!this.#tokens.delete(id)) return false;
    this.#rows.delete(keyOf(TokenPart.inForce, id));
    // A store without tokens says nothing of them: this node must know no more than one that starts.
    if (this.#tokens.size === 0) this.#lastOrder = 0;
    this.#changed();
    return true;
  }

  /** Takes a token of a backup; `false`: they are too many, together with those that are there. */
  restore(token: ClientToken): boolean {
    if (this.#tokens.size + this.#restoring.size >= CLIENT_TOKENS_MAX) return false;
    this.#put(TokenPart.restoring, token);
    return true;
  }

  /**
   * Puts the tokens of the backup in force beside those that are. 10,000 of them take as long as a full chunk of a backup.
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

  /** Takes what a store says of all tokens; `load` takes what it says of each one. */
  resume({ required, lastOrder }: { required: boolean; lastOrder: number }): void {
    this.#lastOrder = lastOrder;
    this.lock(required);
  }

  load(part: TokenPart, token: ClientToken): void {
    this.#partOf(part).set(token.id, token);
    this.#changed();
  }

  #append(token: Omit<ClientToken, 'order'>): void {
    this.#lastOrder += 1;
    this.#put(TokenPart.inForce, { ...token, order: this.#lastOrder });
  }

  #put(part: TokenPart, token: ClientToken): void {
    this.load(part, token);
    this.#rows.put(keyOf(part, token.id), toBytes(TOKEN_ROW, token));
  }

  #partOf(part: TokenPart): Map<string, ClientToken> {
    return part === TokenPart.inForce ? this.#tokens : this.#restoring;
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
