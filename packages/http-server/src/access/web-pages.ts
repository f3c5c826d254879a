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

const LOOPBACK = /^https?:\/\/(?:localhost|127(?:\.\d+){3}|\[::1\])(?::\d+)?$/;

/** Browsers ask so often at most whether a page may call. */
const ASKED_AGAIN_S = 600;

/**
 * Decides what web pages may do. A browser sends the images, forms and event streams of any page to any address that it
 * reaches, a queue on its user's machine too, and the page need not see an answer to do harm.
 */
export class WebPages {
  readonly #allowed: readonly string[];
  readonly #hostNames: ReadonlySet<string>;
  readonly #memberUrls: () => readonly string[];
  /** Lets pages call by scripts, and read answers. */
  readonly #share: ReturnType<typeof cors>;

  /**
   * `allowed`: origins such as `https://app.example.com`, or `*` for all. Members are allowed, too: the only page that they
   * serve is the dashboard, which goes on through another member when its own dies. `hostNames`: what else the node is called.
   */
  constructor(
    allowed: readonly string[],
    memberUrls: () => readonly string[],
    hostNames: readonly string[] = [],
  ) {
    this.#hostNames = new Set(hostNames.map((name) => name.toLowerCase()));
    this.#allowed = allowed;
    this.#memberUrls = memberUrls;
    this.#share = cors({
      // `true` repeats the origin of the request, which `isShared` has judged.
      origin: allowed.includes('*') ? '*' : true,
      exposedHeaders: exposed,
      maxAge: ASKED_AGAIN_S,
      optionsSuccessStatus: 204,
    });
  }

  /** Whether the answer must say that its page may read it, see `share`. */
  isShared({ origin }: IncomingHttpHeaders): boolean {
    return origin !== undefined && this.#isAllowed(origin);
  }

  /** Whether a page asks that came from this node, or from a member at a loopback address. */
  isLocalDashboard({ origin, host = '', 'sec-fetch-site': site }: IncomingHttpHeaders): boolean {
    if (origin === undefined) return site === 'same-origin';
    return (
      hostOf(origin) === host.toLowerCase() || (LOOPBACK.test(origin) && this.#isMember(origin))
    );
  }

  /** Answers a browser that asks whether a page may call; before all other calls `next` is called. */
  share(request: IncomingMessage, response: ServerResponse, next: () => void): void {
    if (this.isShared(request.headers)) this.#share(request, response, next);
    else next();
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
    if (hostOf(origin ?? referer) !== host.toLowerCase()) return true;
    return !isOwnHostName(host) && !this.#isNamed(host.toLowerCase());
  }

  #isNamed(host: string): boolean {
    const isMember = this.#memberUrls().some((url) => hostOf(url) === host);
    return isMember || this.#hostNames.has(host.replace(/:\d+$/, ''));
  }

  #isAllowed(origin: string): boolean {
    return this.#allowed.includes(origin) || this.#allowed.includes('*') || this.#isMember(origin);
  }

  #isMember(origin: string): boolean {
    const plain = (url: string) => url.replace('//localhost', '//127.0.0.1');
    return this.#memberUrls().some(
      (url) => URL.canParse(url) && plain(new URL(url).origin) === plain(origin),
    );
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
