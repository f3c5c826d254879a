/** Parses the options that decide how the client reaches the nodes. The web build uses `network.web.ts` instead. */
import { Buffer } from 'node:buffer';
import { X509Certificate, createPrivateKey } from 'node:crypto';
import http from 'node:http';
import { unescape } from 'node:querystring';
import { types } from 'node:util';
import { readPemBlocks } from '@rrmq/contract/internal';

/** The proxy and TLS options of `connect`. They are not available in browsers and edge runtimes. */
export interface NetworkOptions {
  /** PEM-encoded CA certificates used to verify nodes with `https` URLs. Default: the CAs bundled with Node.js. */
  readonly ca?: string | Uint8Array | undefined;
  /** PEM-encoded client certificate, followed by any intermediates, for a gateway that requires mutual TLS. */
  readonly cert?: string | Uint8Array | undefined;
  /** Unencrypted PEM-encoded private key of `cert`. */
  readonly key?: string | Uint8Array | undefined;
  /**
   * The URL of a forward proxy for all requests, `true` to use `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`, or `false`
   * to connect directly. Default: `true` with `NODE_USE_ENV_PROXY=1` or `--use-env-proxy`, and otherwise `false`.
   */
  readonly proxy?: string | boolean | undefined;
}

type TlsSettings = Readonly<Partial<Record<'ca' | 'cert' | 'key', string>>>;

export interface ProxyServer {
  /** The proxy's URL without credentials. */
  readonly origin: string;
  readonly headers: Readonly<Record<string, string>>;
}

interface ProxyRules {
  readonly http: ProxyServer | undefined;
  readonly https: ProxyServer | undefined;
  /** The entries of `NO_PROXY`, in lowercase. */
  readonly bypass: readonly string[];
}

/** The parsed `NetworkOptions`, as plain data that can be sent to a worker thread. */
export interface Network {
  readonly tls: TlsSettings;
  readonly proxies: ProxyRules | undefined;
}

/** @throws {RangeError} if an option or a proxy variable is invalid. */
export function parseNetwork(options: NetworkOptions): Network {
  return { tls: parseTls(options), proxies: parseProxies(options.proxy ?? usesEnvProxy()) };
}

/**
 * Returns whether a mocking library intercepts `node:http`. nock replaces `ClientRequest`, and MSW wraps `request` in a
 * `Proxy`. OpenTelemetry does neither, so traced clients keep the fast path.
 */
export const isHttpMocked = (): boolean =>
  http.ClientRequest.name === 'OverriddenClientRequest' || types.isProxy(http.request);

function parseTls({ ca, cert, key }: NetworkOptions): TlsSettings {
  const trusted = ca === undefined ? {} : { ca: parseCertificates('ca', ca) };
  if (cert === undefined && key === undefined) return trusted;
  if (cert === undefined || key === undefined)
    throw new RangeError('A client certificate needs both cert and key.');
  const chain = parseCertificates('cert', cert);
  const [pem = ''] = readPemBlocks(Buffer.from(key).toString(), 'PRIVATE KEY');
  if (succeeds(() => new X509Certificate(chain).checkPrivateKey(createPrivateKey(pem))))
    return { ...trusted, cert: chain, key: pem };
  throw new RangeError('key must be the unencrypted private key of cert, in PEM format.');
}

/** Validates certificates, because Node.js silently ignores invalid ones. */
function parseCertificates(option: string, pem: string | Uint8Array): string {
  const found = readPemBlocks(Buffer.from(pem).toString(), 'CERTIFICATE');
  if (succeeds(() => found.map((each) => new X509Certificate(each)).length > 0))
    return found.join('\n');
  throw new RangeError(`${option} must contain one or more certificates in PEM format.`);
}

function succeeds(check: () => boolean): boolean {
  try {
    return check();
  } catch {
    return false;
  }
}

/** Applies the opt-in of Node.js, also on versions that predate it. Deno would prompt for a permission to read it. */
function usesEnvProxy(): boolean {
  if ('Deno' in globalThis) return false;
  const flags = [...(process.env['NODE_OPTIONS'] ?? '').split(/\s+/), ...process.execArgv];
  const flag = flags.findLast((each) => /^--(?:no-)?use-env-proxy$/.test(each));
  return flag === undefined
    ? process.env['NODE_USE_ENV_PROXY'] === '1'
    : flag === '--use-env-proxy';
}

function parseProxies(proxy: string | boolean): ProxyRules | undefined {
  if (proxy === false) return undefined;
  if (proxy !== true) {
    const server = parseProxy('proxy', proxy);
    return { http: server, https: server, bypass: [] };
  }
  const [plain, secure] = ['HTTP_PROXY', 'HTTPS_PROXY'].map((name) =>
    readVariable(name) === '' ? undefined : parseProxy(name, readVariable(name)),
  );
  if (plain === undefined && secure === undefined) return undefined;
  const bypass =
    readVariable('NO_PROXY')
      .toLowerCase()
      .match(/[^\s,]+/g) ?? [];
  return { http: plain, https: secure, bypass };
}

const readVariable = (name: string): string =>
  (process.env[name.toLowerCase()] || process.env[name] || '').trim();

/** Parses a proxy URL. Errors do not quote the URL, because it can contain a password. */
function parseProxy(source: string, given: unknown): ProxyServer {
  const text = String(given);
  const url = URL.parse(text.includes('://') || !/:\d+\/?$/.test(text) ? text : `http://${text}`);
  if (
    url === null ||
    !/^https?:$/.test(url.protocol) ||
    url.pathname + url.search + url.hash !== '/'
  )
    throw new RangeError(
      `${source} must be an http or https URL without a path, such as http://proxy.example.com:3128. Percent-encode special characters in the password.`,
    );
  const login = Buffer.from(unescape(`${url.username}:${url.password}`)).toString('base64');
  const hasLogin = url.username + url.password !== '';
  return {
    origin: url.origin,
    headers: hasLogin ? { 'proxy-authorization': `Basic ${login}` } : {},
  };
}
