import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import { headers as headerNames } from '@rrmq/contract';
import type { Access } from '@rrmq/contract/internal';
import cors from 'cors';
import { isOwnHostName } from './local-client.ts';

/**
 * Access levels whose endpoints expose only names and counts. Any web page may send requests to these endpoints,
 * because browsers do not let a page read cross-origin responses.
 */
const HARMLESS: ReadonlySet<Access> = new Set(['open', 'any-token']);

const { error, leader, duplicate, index, cluster, founding, commitMs, preferenceApplied } =
  headerNames;
/** Response headers that cross-origin scripts may read, in addition to the CORS-safelisted headers. */
const exposed = [
  'ETag',
  'Location',
  'Retry-After',
  error,
  leader,
  duplicate,
  index,
  cluster,
  founding,
  commitMs,
  preferenceApplied,
  'x-amzn-query-error',
  'x-amzn-RequestId',
];

const LOOPBACK = /^https?:\/\/(?:localhost|127(?:\.\d+){3}|\[::1\])(?::\d+)?$/;

/** How long browsers may cache a preflight response, in seconds. */
const PREFLIGHT_CACHE_S = 600;

/**
 * Handles CORS and blocks cross-site requests. Any web page can make a browser send requests to a queue on the user's
 * machine, using images, forms or event streams. Such a request can do harm even if the page never sees the response.
 */
export class WebPages {
  readonly #allowed: readonly string[];
  readonly #hostNames: ReadonlySet<string>;
  readonly #memberUrls: () => readonly string[];
  /** CORS middleware that lets allowed pages send requests and read the responses. */
  readonly #cors: ReturnType<typeof cors>;

  /**
   * @param allowed Origins such as `https://app.example.com`, or `*` for all.
   * @param memberUrls Returns the URLs of the cluster members. They are always allowed, so that a dashboard loaded from
   * one member can fail over to another.
   * @param hostNames Additional host names of this node.
   */
  constructor(
    allowed: readonly string[],
    memberUrls: () => readonly string[],
    hostNames: readonly string[] = [],
  ) {
    this.#hostNames = new Set(hostNames.map((name) => name.toLowerCase()));
    this.#allowed = allowed;
    this.#memberUrls = memberUrls;
    this.#cors = cors({
      // `true` echoes the request's origin, which `needsCors` has already checked.
      origin: allowed.includes('*') ? '*' : true,
      exposedHeaders: exposed,
      maxAge: PREFLIGHT_CACHE_S,
      optionsSuccessStatus: 204,
    });
  }

  /** Returns whether the request comes from an allowed origin, in which case the response needs CORS headers. */
  needsCors({ origin }: IncomingHttpHeaders): boolean {
    return origin !== undefined && this.#isAllowed(origin);
  }

  /** Returns whether the request comes from this node's own page, or from a member that has a loopback address. */
  isLocalDashboard({ origin, host = '', 'sec-fetch-site': site }: IncomingHttpHeaders): boolean {
    if (origin === undefined) return site === 'same-origin';
    return (
      hostOf(origin) === host.toLowerCase() || (LOOPBACK.test(origin) && this.#isMember(origin))
    );
  }

  /**
   * Responds to CORS preflight requests from allowed origins. For all other requests, adds any CORS headers and calls
   * `next`.
   */
  handleCors(request: IncomingMessage, response: ServerResponse, next: () => void): void {
    if (this.needsCors(request.headers)) this.#cors(request, response, next);
    else next();
  }

  /** Returns whether a request without a token comes from a page on another site and must therefore be blocked. */
  isForeign(headers: IncomingHttpHeaders, access: Access): boolean {
    if (HARMLESS.has(access)) return false;
    const { host = '', origin, referer } = headers;
    if (origin !== undefined && this.#isAllowed(origin)) return false;
    // Browsers send this header only to trustworthy origins, meaning HTTPS or localhost.
    const site = headers['sec-fetch-site'];
    // Block browser prefetches, which no user asked for. Any page can trigger one through speculation rules, and
    // Chromium then sends `Sec-Fetch-Site: none`.
    if (headers['sec-purpose'] !== undefined) return true;
    if (site !== undefined) return site !== 'same-origin' && site !== 'none';
    if (origin === undefined && !isBrowser(headers)) return false;
    if (hostOf(origin ?? referer) !== host.toLowerCase()) return true;
    return !isOwnHostName(host) && !this.#isKnownHost(host.toLowerCase());
  }

  #isKnownHost(host: string): boolean {
    const isMember = this.#memberUrls().some((url) => hostOf(url) === host);
    return isMember || this.#hostNames.has(host.replace(/:\d+$/, ''));
  }

  #isAllowed(origin: string): boolean {
    return this.#allowed.includes(origin) || this.#allowed.includes('*') || this.#isMember(origin);
  }

  #isMember(origin: string): boolean {
    const normalize = (url: string) => url.replace('//localhost', '//127.0.0.1');
    return this.#memberUrls().some(
      (url) => URL.canParse(url) && normalize(new URL(url).origin) === normalize(origin),
    );
  }
}

/**
 * Guesses whether the client is a browser. Some other clients also identify as `Mozilla`, but those clients send no
 * `Accept-Language`. In Firefox, a page can override `User-Agent` but cannot suppress the `Priority` header.
 */
const isBrowser = (headers: IncomingHttpHeaders): boolean =>
  headers['accept-language'] !== undefined &&
  (headers['priority'] !== undefined || headers['user-agent']?.startsWith('Mozilla/') === true);

const hostOf = (url = ''): string | undefined =>
  URL.canParse(url) ? new URL(url).host : undefined;
