import { setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import {
  type CallOptions,
  type ConnectOptions,
  type Retry,
  type RrmqClient,
  RrmqError,
  connect,
} from '@rrmq/client';
import { NOT_TEXT, decodePem, decodeText } from '@rrmq/contract/system';
import { usageFailure } from './failure.ts';
import { describeError } from './hints.ts';
import { type Io, reasonOf } from './io.ts';
import { Output, type OutputFormat } from './output.ts';
import { onOneLine, asSentence } from './terminal/text.ts';

/** URLs of the nodes that `rrmq dev` starts. With this default, a local cluster works without `--url`. */
const defaultUrls = 'http://127.0.0.1:7001,http://127.0.0.1:7002,http://127.0.0.1:7003';

/** The environment variable that names the worker. `rrmq work` sets it for its handlers. */
export const WORKER_VARIABLE = 'RRMQ_WORKER';

/** Returns the host name, shortened so that it is a valid worker name even with a process ID. */
export const hostName = (): string => hostname().slice(0, 64) || 'localhost';

/** Parsed values of the options that every command accepts. */
export interface GlobalOptions {
  readonly url?: string;
  readonly output?: OutputFormat;
  /** Request timeout in milliseconds. */
  readonly timeout: number;
  readonly tokenFile?: string;
  readonly ca?: string;
  readonly clientCert?: string;
  readonly clientKey?: string;
  readonly proxy?: string;
}

/** The environment that every command runs in. */
export interface Context {
  readonly io: Io;
  readonly output: Output;
  /** Opens a session with the cluster. The session is closed when the command finishes. */
  readonly connect: (options?: ConnectOptions) => Session;
}

/** A connection to the cluster selected by the global options. */
export interface Session extends Omit<Context, 'connect'> {
  readonly client: RrmqClient;
  /** Comma-separated node URLs, in the format of `--url`. */
  readonly urls: string;
  /** Default request options, which abort the request when the program is asked to stop. */
  readonly call: CallOptions;
  /** Request options that let a request continue for a short grace period after the program is asked to stop. */
  readonly gracefulCall: CallOptions;
}

/** @throws {Failure} if a URL, token or certificate is invalid. */
export function openSession(io: Io, globals: GlobalOptions, options: ConnectOptions = {}): Session {
  const { url, output, timeout, tokenFile, ca } = globals;
  const urls = url ?? (io.env['RRMQ_URL'] || defaultUrls);
  const client = connectTo(urls, {
    timeoutMs: timeout,
    ...tokens(io, tokenFile),
    ca: readCaFile(ca),
    ...readClientCertificate(globals),
    proxy: checkProxy(globals.proxy),
    onRetry: retryNotice(io),
    // With the SDK's default, each `rrmq ack` of a script would appear as a new worker.
    worker: io.env[WORKER_VARIABLE] || hostName(),
    ...options,
  });
  const calls = { call: { signal: io.stop }, gracefulCall: { signal: withGrace(io.stop) } };
  return { io, client, urls, output: new Output(io, output), ...calls };
}

/** How long to retry a request silently before notifying the user. */
const NOTICE_DELAY_MS = 1000;

/** Returns a callback that tells the user why a request is being retried. It prints at most once, and only on a terminal. */
function retryNotice(io: Io): (retry: Retry) => void {
  let sinceMs: number | undefined;
  let hasWarned = !io.isTerminal.stderr;
  return ({ tries, error }) => {
    if (tries === 1) sinceMs = performance.now();
    if (hasWarned || performance.now() - (sinceMs ?? 0) < NOTICE_DELAY_MS) return;
    hasWarned = true;
    io.stderr.write(`\r\u001b[KRetrying: ${onOneLine(describeError(error))}\n`);
  };
}

/**
 * Grace period for requests after the first Ctrl-C. The period is long enough for a publish to finish even if a leader
 * must be elected first.
 */
const GRACE_MS = 2000;

/** Returns a signal that is aborted `GRACE_MS` after `signal` is. */
function withGrace(signal: AbortSignal): AbortSignal {
  const end = new AbortController();
  setMaxListeners(0, end.signal); // Every request in flight adds a listener.
  signal.addEventListener('abort', () => setTimeout(() => end.abort(), GRACE_MS).unref());
  return end.signal;
}

/**
 * Reads tokens from a file or the environment. A token cannot be passed on the command line, because other users could
 * see the token in the process list.
 */
function tokens(io: Io, file: string | undefined): Pick<ConnectOptions, 'token' | 'adminToken'> {
  if (file !== undefined) {
    const token = readOptionText(file, '--token-file').trim();
    return { token: checkToken(io, token, `--token-file "${file}"`) };
  }
  return { token: tokenIn(io, 'RRMQ_TOKEN'), adminToken: tokenIn(io, 'RRMQ_ADMIN_TOKEN') };
}

function tokenIn(io: Io, name: string): string | undefined {
  const token = (io.env[name] ?? '').trim(); // Values read from Windows files end in a carriage return.
  return token === '' ? undefined : checkToken(io, token, `Environment variable ${name}`);
}

function checkToken(io: Io, token: string, source: string): string {
  if (isAccepted({ token })) {
    // On Windows, `echo "…" > file` writes the quotes to the file.
    const isQuoted = /^(["']).*\1$/.test(token);
    if (isQuoted)
      io.stderr.write(`warning: ${source} contains quotes, which are sent as part of the token.\n`);
    return token;
  }
  const what = `${source} does not contain a valid token. Tokens are printable ASCII without spaces.`;
  throw usageFailure(what, 'Use a token printed by `rrmq token create`, or the admin token.');
}

function readCaFile(file: string | undefined): string | undefined {
  if (file === undefined) return undefined;
  const ca = decodePem(readOptionFile(file, '--ca'));
  if (isAccepted({ ca })) return ca;
  const what = `--ca "${file}" does not contain a PEM certificate.`;
  throw usageFailure(
    what,
    'Pass the certificate of the CA that signed the node certificates. Convert other formats to PEM with `openssl x509`.',
  );
}

function readClientCertificate({
  clientCert,
  clientKey,
}: GlobalOptions): Pick<ConnectOptions, 'cert' | 'key'> {
  if (clientCert === undefined) {
    if (clientKey === undefined) return {};
    throw usageFailure(
      '--client-key needs a certificate.',
      'Pass the certificate with --client-cert.',
    );
  }
  const cert = decodePem(readOptionFile(clientCert, '--client-cert'));
  const key = clientKey === undefined ? cert : decodePem(readOptionFile(clientKey, '--client-key'));
  if (isAccepted({ cert, key })) return { cert, key };
  const what = isAccepted({ ca: cert })
    ? `"${clientKey ?? clientCert}" does not contain the private key of the client certificate.`
    : `--client-cert "${clientCert}" does not contain a PEM certificate.`;
  throw usageFailure(
    what,
    'Pass a PEM certificate with --client-cert and its unencrypted key with --client-key.',
  );
}

/** Checks `--proxy`, or the proxy variables if the flag is absent. The error omits the URL, which can contain a password. */
function checkProxy(proxy: string | undefined): string | undefined {
  if (isAccepted({ proxy })) return proxy;
  throw usageFailure(
    `${proxy === undefined ? 'HTTP_PROXY or HTTPS_PROXY' : '--proxy'} is not a valid proxy URL.`,
    'Use an http or https URL such as http://proxy.example.com:3128, and percent-encode any password.',
  );
}

/**
 * Returns whether the SDK accepts `options`. Callers check one option at a time, so that the error message can name the
 * file or environment variable with the invalid value.
 */
function isAccepted(options: ConnectOptions): boolean {
  try {
    connect(defaultUrls, { proxy: false, ...options });
    return true;
  } catch {
    return false;
  }
}

/** Reads the text file that `option` names. */
export function readOptionText(file: string, option: string): string {
  const text = decodeText(readOptionFile(file, option));
  if (text !== undefined) return text;
  throw usageFailure(`${option} "${file}" ${NOT_TEXT.problem}.`, NOT_TEXT.hint);
}

function readOptionFile(file: string, option: string): Buffer {
  try {
    return readFileSync(file);
  } catch (error) {
    const what = `Cannot read ${option} "${file}": ${reasonOf(error)}.`;
    throw usageFailure(what, 'Check the path and the permissions of the file.');
  }
}

function connectTo(urls: string, options: ConnectOptions): RrmqClient {
  try {
    return connect(urls, options);
  } catch (error) {
    if (!(error instanceof RrmqError)) throw error;
    const hint =
      'Set --url or RRMQ_URL to one or more comma-separated URLs of the form http://host:port.';
    throw usageFailure(asSentence(error.reason), hint);
  }
}
