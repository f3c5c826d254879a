import { type EndpointName, type V1EndpointName, WORKER_BYTES_MAX } from '@rrmq/contract';
import { encodeBase64, encodeUtf8, utf8Length } from '../platform/bytes.ts';
import { type Network, type NetworkOptions, parseNetwork } from '../platform/network.ts';
import { defaultWorker } from '../platform/runtime.ts';
import { RrmqError } from './error.ts';

/** Options accepted by every method that makes a request. */
export interface CallOptions {
  /**
   * Aborts the call with the error code `aborted`. The error's `outcome` indicates whether the call may have taken
   * effect.
   */
  readonly signal?: AbortSignal | undefined;
  /**
   * Time limit for the call in milliseconds (1 to 2^31 - 1), including queueing and retries. Unlike the client's
   * default timeout, this limit also interrupts a transfer in progress. Default: the client's `timeoutMs`.
   */
  readonly timeoutMs?: number | undefined;
}

/** Describes a failed attempt that is about to be retried. Passed to `onRetry`. */
export interface Retry {
  readonly call: EndpointName | V1EndpointName;
  /** Number of failed attempts so far, including this one. */
  readonly tries: number;
  readonly error: RrmqError;
  /** Delay before the next attempt in milliseconds. The delay is 0 after a redirect to the leader. */
  readonly delayMs: number;
}

/** Describes a completed HTTP request. Passed to `onRequest`. */
export interface RequestReport {
  readonly call: EndpointName | V1EndpointName;
  /** URL of the node. */
  readonly url: string;
  /** HTTP status, or `undefined` if there was no response. */
  readonly status: number | undefined;
  /** The network error or timeout, if there was no response. */
  readonly error: RrmqError | undefined;
  /** Duration of the request in milliseconds. */
  readonly tookMs: number;
}

/** Options for {@link connect}. */
export interface ConnectOptions extends NetworkOptions {
  /**
   * Default time limit for each call in milliseconds, including retries. It does not interrupt a request or response
   * body that is still being transferred. Default: 10,000.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * How long the first attempt waits for a response, in milliseconds. If nodes are slow, later attempts wait up to four
   * times as long. Default: 1,500, because a healthy node responds within a second.
   *
   * Unless you set this option, requests that cannot be retried safely wait for the whole `timeoutMs` instead.
   */
  readonly answerTimeoutMs?: number | undefined;
  /** Delay before the first retry in milliseconds. It grows by 50% with each retry, with jitter. Default: 20. */
  readonly retryDelayMs?: number | undefined;
  /** Maximum delay between retries in milliseconds. Default: 400. */
  readonly retryDelayMsMax?: number | undefined;
  /**
   * Whether messages are published to a topic in call order, even if you don't await each call. Messages with a `key`
   * always keep their order. Default: `false`.
   */
  readonly ordered?: boolean | undefined;
  /** Maximum number of concurrent publish requests per topic (1 to 64). Ignored if `ordered` is set. Default: 8. */
  readonly maxConcurrentPublishes?: number | undefined;
  /** Maximum number of pending calls. Further calls reject with `too-many-pending`. Default: 100,000. */
  readonly maxPendingCalls?: number | undefined;
  /**
   * Maximum total size of the messages waiting to be published, in bytes. Further calls reject with `too-many-pending`.
   * Default: 64 MiB.
   */
  readonly maxPendingBytes?: number | undefined;
  /**
   * Returns each JSON body, result and progress value as a string that holds its exact source text. Use this for values
   * that parsing would change, such as decimals with many digits. Publishing is not affected. Default: `false`.
   * It also applies to a job's output.
   */
  readonly rawJson?: boolean | undefined;
  /**
   * Whether an integer in a JSON value becomes a `bigint` if a number would change its digits, as with most 64-bit IDs.
   * With `false`, such an integer is rounded. You can publish a `bigint` either way. Default: `true`.
   */
  readonly bigints?: boolean | undefined;
  /**
   * Name of this client (1 to 128 bytes) in the list of workers and on the messages that it completes. Default:
   * `hostname:pid`. In browsers, edge runtimes and Deno, the node uses the client's address instead.
   */
  readonly worker?: string | undefined;
  /** Client token to send with every request. Surrounding whitespace is ignored. Create one with `client.tokens.create`. */
  readonly token?: string | undefined;
  /**
   * Admin token. Without `token`, it is sent with every request. Otherwise it is sent only for cluster changes, backups,
   * token management, and the details of `problems()` that only administrators see.
   */
  readonly adminToken?: string | undefined;
  /** Called before each retry, for logging and metrics. The callback must not throw. */
  readonly onRetry?: ((retry: Retry) => void) | undefined;
  /**
   * Called after each HTTP request, for logging and metrics. One request can carry many messages. The callback must not
   * throw.
   */
  readonly onRequest?: ((report: RequestReport) => void) | undefined;
  /**
   * Called for each published message. The returned fields, such as `traceparent`, are added to the message's
   * attributes. The callback must not throw. OpenTelemetry users do not need this option.
   */
  readonly traceContext?: (() => Readonly<Record<string, string>>) | undefined;
}

/** `ConnectOptions` with defaults applied, plus the credentials from the URLs. */
export interface Settings extends Pick<Addresses, 'logins'> {
  readonly timeoutMs: number;
  readonly answerTimeoutMs: number;
  /**
   * Response timeout for requests that cannot be retried. Timing out early would only leave the outcome of such a
   * request unknown.
   */
  readonly noRetryTimeoutMs: number;
  readonly retryDelayMs: number;
  readonly retryDelayMsMax: number;
  readonly ordered: boolean;
  readonly maxConcurrentPublishes: number;
  readonly maxPendingCalls: number;
  readonly maxPendingBytes: number;
  readonly rawJson: boolean;
  readonly bigints: boolean;
  /** The percent-encoded worker name. */
  readonly worker: string | undefined;
  /** The token for ordinary requests, which is the admin token if the client has no other. */
  readonly token: string | undefined;
  readonly adminToken: string | undefined;
  readonly network: Network;
  readonly onRetry: (retry: Retry) => void;
  readonly onRequest: ((report: RequestReport) => void) | undefined;
  readonly traceContext: (() => Readonly<Record<string, string>>) | undefined;
}

/** Maximum delay of a Node.js timer. A longer delay would fire immediately. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/**
 * Validates the options and applies defaults.
 * @throws {RangeError} if an option is out of range.
 */
export function parseOptions(options: ConnectOptions): Omit<Settings, 'logins'> {
  const responseTimeout = (defaultMs: number): number =>
    wholeNumber('answerTimeoutMs', options.answerTimeoutMs ?? defaultMs, TIMER_MS_MAX);
  const adminToken = parseToken('adminToken', options.adminToken);
  return {
    timeoutMs: parseTimeoutMs(options.timeoutMs ?? 10_000),
    answerTimeoutMs: responseTimeout(1500),
    noRetryTimeoutMs: responseTimeout(TIMER_MS_MAX),
    retryDelayMs: wholeNumber('retryDelayMs', options.retryDelayMs ?? 20, TIMER_MS_MAX),
    retryDelayMsMax: wholeNumber('retryDelayMsMax', options.retryDelayMsMax ?? 400, TIMER_MS_MAX),
    ordered: options.ordered ?? false,
    maxConcurrentPublishes: wholeNumber(
      'maxConcurrentPublishes',
      options.maxConcurrentPublishes ?? 8,
      64,
    ),
    maxPendingCalls: wholeNumber('maxPendingCalls', options.maxPendingCalls ?? 100_000, 1_000_000),
    maxPendingBytes: wholeNumber(
      'maxPendingBytes',
      options.maxPendingBytes ?? 64 * 1024 * 1024,
      2 ** 40,
    ),
    rawJson: options.rawJson ?? false,
    bigints: options.bigints ?? true,
    worker: parseWorker(options.worker),
    token: parseToken('token', options.token) ?? adminToken,
    adminToken,
    network: parseNetwork(options),
    onRetry: options.onRetry ?? (() => undefined),
    onRequest: options.onRequest,
    traceContext: options.traceContext,
  };
}

/** Validates and percent-encodes a worker name. If the default is invalid, the client sends no name. */
function parseWorker(given: string | undefined): string | undefined {
  const name: unknown = given ?? defaultWorker();
  const isText = typeof name === 'string' && name !== '' && !/[\p{Surrogate}\p{Cc}]/u.test(name);
  if (isText && utf8Length(name) <= WORKER_BYTES_MAX) return encodeURIComponent(name);
  if (given === undefined) return undefined;
  throw new RangeError(
    `worker must be 1 to ${WORKER_BYTES_MAX} bytes of text without control characters.`,
  );
}

/** Validates a token without including it in the error message. A secret file usually ends with a newline. */
function parseToken(name: string, given: string | undefined): string | undefined {
  // A JavaScript caller may pass the file's `Buffer`.
  const token = given?.toString().trim();
  if (token === undefined || /^[\x21-\x7e]+$/.test(token)) return token;
  throw new RangeError(`${name} must be one or more visible ASCII characters without spaces.`);
}

/**
 * Validates a `timeoutMs` option.
 * @throws {RangeError} if the value is not an integer in the range that timers support.
 */
export function parseTimeoutMs(timeoutMs: number): number {
  return wholeNumber('timeoutMs', timeoutMs, TIMER_MS_MAX);
}

/** The parsed node URLs. */
export interface Addresses {
  /** Unique base URLs without a trailing slash. Credentials are removed because these URLs appear in errors and reports. */
  readonly urls: readonly string[];
  /** Basic `Authorization` header for each URL that included a user name or password, which a reverse proxy may require. */
  readonly logins: ReadonlyMap<string, string>;
}

/**
 * Parses an array of URLs or a comma-separated string. `host:port` implies `http`, and a URL's path is prefixed to
 * every request path.
 * @throws {RrmqError} `invalid-parameter` if there are no URLs, or if a URL is not HTTP(S) or has a query or fragment.
 */
export function parseUrls(urls: string | readonly string[]): Addresses {
  const given: readonly unknown[] | undefined =
    typeof urls === 'string' ? urls.split(',') : Array.isArray(urls) ? urls : undefined;
  if (given === undefined) throw invalid('The node URLs must be a string or an array of strings.');
  if (given.length === 0) throw invalid('At least one node URL is required.');
  const parsed = given.map(parseUrl);
  const logins = new Map<string, string>();
  for (const { url, login } of parsed) if (login !== undefined) logins.set(url, login);
  return { urls: [...new Set(parsed.map(({ url }) => url))], logins };
}

/** Matches `host:port`. The port is required because a bare word could be anything, including a token. */
const HOST_AND_PORT = /^(?:\[[\da-f:.]+\]|[\w.-]+):\d{1,5}\/?$/i;

/**
 * Matches the node's own API and dashboard paths. A URL with such a path was probably pasted by mistake, so the path is
 * not treated as a proxy prefix.
 */
const OWN_PATH = /^\/(?:v1|ui)(?:\/|$)/;

function parseUrl(given: unknown): { readonly url: string; readonly login: string | undefined } {
  const trimmed = typeof given === 'string' ? given.trim() : String(given);
  const text = HOST_AND_PORT.test(trimmed) ? `http://${trimmed}` : trimmed;
  if (text === '') throw invalid('One of the node URLs is empty.');
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const isHttp = url?.protocol === 'http:' || url?.protocol === 'https:';
  if (url === undefined || !isHttp || url.search !== '' || url.hash !== '') {
    throw invalid(
      `"${withoutSecrets(text)}" is not a valid node URL. Use an http or https URL without a query or fragment.`,
    );
  }
  if (OWN_PATH.test(url.pathname)) {
    const shown = withoutSecrets(text);
    throw invalid(
      `A node URL must not include an API or dashboard path. Use ${url.origin} instead of ${shown}.`,
    );
  }
  return { url: url.origin + url.pathname.replace(/\/+$/, ''), login: loginOf(url) };
}

function loginOf({ username, password }: URL): string | undefined {
  if (username + password === '') return undefined;
  try {
    const login = `${decodeURIComponent(username)}:${decodeURIComponent(password)}`;
    return `Basic ${encodeBase64(encodeUtf8(login))}`;
  } catch {
    throw invalid(
      'The user name or password in a node URL contains an unescaped %. Replace the % with %25.',
    );
  }
}

/** Redacts credentials, query values and RRMQ tokens from a string that was passed as a URL. */
function withoutSecrets(text: string): string {
  const anonymous = text.replace(/^([a-z][\w+.-]*:\/*)?.*@/is, '$1…@');
  return anonymous.replace(/=[^&#]+/g, '=…').replace(/\brrmq_[\w-]+/g, 'rrmq_…');
}

function invalid(text: string): RrmqError {
  return new RrmqError(text, { code: 'invalid-parameter', outcome: 'none', retryable: false });
}

/** Rounds a delay up, and treats a negative one as 0. Any other invalid value is left for validation to report. */
export const roundDelay = (ms: number): number =>
  Number.isFinite(ms) ? Math.max(Math.ceil(ms), 0) : ms;

/**
 * Validates an integer option.
 * @throws {RangeError} if `value` is not an integer from `min` to `max`.
 */
export function wholeNumber(name: string, value: number, max: number, min = 1): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  const given = typeof value === 'string' ? `the string ${JSON.stringify(value)}` : value;
  throw new RangeError(`${name} must be an integer from ${min} to ${max}, but it is ${given}.`);
}
