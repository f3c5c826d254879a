import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import { type Access, headers as headerNames } from '@rrmq/contract';
import cors from 'cors';
import { isOwnHostName } from './local-client.ts';

/** Names and numbers are told to whoever asks: a page of another site cannot read them anyway. */
const HARMLESS: ReadonlySet<Access> = new Set(['open', 'any-token']);

const { error, leader, duplicate, index, preferenceApplied } = headerNames;
/** What scripts may read of an answer, beside what browsers show them always. */
const exposed = [
  'ETag',
  'Location',
  'Retry-After',
  error,
  leader,
  duplicate,
  index,
  preferenceApplied,
];

/** Browsers ask so often at most whether a page may call. */
const ASKED_AGAIN_S = 600;

/**
 * Decides what web pages may do. A browser sends the images, forms and event streams of any page to any address that it
 * reaches, a queue on its user's machine too, and the page need not see an answer to do harm.
 */
export class WebPages {
  readonly #allowed: readonly string[];
  /** Lets pages of these origins call by scripts, and read answers. */
  readonly #share: ReturnType<typeof cors> | undefined;

  /** `allowed`: origins such as `https://app.example.com`, or `*` for all. */
  constructor(allowed: readonly string[] = []) {
    this.#allowed = allowed;
    if (allowed.length === 0) return;
    const origin = allowed.includes('*') ? '*' : [...allowed];
    this.#share = cors({
      origin,
      exposedHeaders: exposed,
      maxAge: ASKED_AGAIN_S,
      optionsSuccessStatus: 204,
    });
  }

  /** Whether the answer must say that its page may read it, see `share`. */
  isShared({ origin }: IncomingHttpHeaders): boolean {
    return origin !== undefined && this.#share !== undefined && this.#isAllowed(origin);
  }

  /** Answers a browser that asks whether a page may call; before all other calls `next` is called. */
  share(request: IncomingMessage, response: ServerResponse, next: () => void): void {
    if (this.#share === undefined || !this.isShared(request.headers)) next();
    else this.#share(request, response, next);
  }

  /** Whether a page asks, without a token, for what it must not have. */
  isForeign(headers: IncomingHttpHeaders, access: Access): boolean {
    if (HARMLESS.has(access)) return false;
    const { host = '', origin, referer } = headers;
    if (origin !== undefined && this.#isAllowed(origin)) return false;
    // Browsers say it to addresses that nobody can take over: those with TLS, and the machine's own.
    const site = headers['sec-fetch-site'];
    // What is fetched ahead is wanted by nobody yet. And for any page's speculation rules Chromium says `none`.
    if (headers['sec-purpose'] !== undefined) return true;
    if (site !== undefined) return site !== 'same-origin' && site !== 'none';
    if (origin === undefined && !isBrowser(headers)) return false;
    return hostOf(origin ?? referer) !== host.toLowerCase() || !isOwnHostName(host);
  }

  #isAllowed(origin: string): boolean {
    return this.#allowed.includes(origin) || this.#allowed.includes('*');
  }
}

/**
 * Others call themselves `Mozilla`, too, but know of no language. In Firefox a page may call itself anything, but cannot keep
 * it from telling the priority.
 */
const isBrowser = (headers: IncomingHttpHeaders): boolean =>
  headers['accept-language'] !== undefined &&
  (headers['priority'] !== undefined || headers['user-agent']?.startsWith('Mozilla/') === true);

const hostOf = (url = ''): string | undefined =>
  URL.canParse(url) ? new URL(url).host : undefined;
