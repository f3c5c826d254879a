import { isUtf8 } from 'node:buffer';
import { X509Certificate, createPrivateKey } from 'node:crypto';
import { readFileSync, statSync, unwatchFile, watchFile } from 'node:fs';
import { resolve } from 'node:path';
import { createSecureContext } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import { SECRET_LENGTH_MIN, readPemBlocks } from '@rrmq/contract/internal';
import { NOT_TEXT, decodePem, decodeText } from '@rrmq/contract/system';
import type { Logger } from 'pino';
import { warnOperator } from '../process/logger.ts';
import { ExitCode, NodeFailure, systemErrorCode } from '../process/node-failure.ts';
import { isPipe } from '../process/pipes.ts';
import { IS_WINDOWS } from '../process/platform.ts';
import { readValidity } from './certificate-chain.ts';
import type { NamedFile, SecretSource, Settings, TlsPaths } from './settings.ts';

/** Size limit that prevents reading a large file that was specified by mistake. Keys and certificates are much smaller. */
const FILE_BYTES_MAX = 1024 * 1024;

const GENERATE_HINT = `Generate one with: node -p "crypto.randomBytes(32).toString('hex')"`;

const PEM_HINT = 'Check that this is the right file, or convert the file to PEM with openssl.';

/** Read and write permission bits for users other than the owner and group. */
const OTHERS = 0o006;

/** Characters allowed after "Bearer" in an HTTP header. */
const TOKEN = /^[\x21-\x7e]*$/;

/**
 * Characters that probably ended up in a secret by accident. Quotes are left by `echo "…" > file` on Windows, and line
 * breaks suggest that the file has a header line.
 */
const SUSPICIOUS_CHARACTERS = [
  ['The quotes', /^(["'])[^]*\1$/],
  ['The line breaks', /[\r\n]/],
] as const;

export type SecretSettings = Pick<Settings, 'clusterSecret' | 'adminToken' | 'tls'>;

/** PEM contents of the TLS files. */
interface TlsFiles {
  readonly key: string;
  readonly cert: string;
  /** Certificates of the CAs that sign peer certificates. */
  readonly ca: string;
}

/** Secret values. Never log or print them. */
export interface Secrets {
  /** Shared by all nodes of the cluster. If `undefined`, peers must be on this machine. */
  readonly clusterSecret: string | undefined;
  /** If `undefined`, clients without a token must be on this machine. */
  readonly adminToken: string | undefined;
  readonly tls: TlsFiles | undefined;
}

/**
 * Reads the configured secrets and TLS files. Relative paths are resolved against the working directory. `warn`
 * receives warnings, such as for a world-readable file.
 * @throws {NodeFailure} if a secret or file is unusable. The error names the file or variable but never includes the
 * secret.
 */
export function readSecrets(settings: SecretSettings, warn: (text: string) => void): Secrets {
  const { clusterSecret, adminToken, tls } = settings;
  return {
    clusterSecret: clusterSecret && readSecret(absolute(clusterSecret), warn),
    adminToken: adminToken && readToken(absolute(adminToken), warn),
    tls:
      tls &&
      readTls({ key: absolute(tls.key), cert: absolute(tls.cert), ca: absolute(tls.ca) }, warn),
  };
}

/** Checks whether a file can be read and contains this secret. */
export function fileHoldsSecret(path: string, secret: string): boolean {
  try {
    return readSecret({ kind: 'file', path, from: path }, () => undefined) === secret.trim();
  } catch {
    return false;
  }
}

/** Makes the source's path absolute, so that error messages show exactly which file was read. */
function absolute<Source extends SecretSource | NamedFile>(source: Source): Source {
  return 'path' in source ? { ...source, path: resolve(source.path) } : source;
}

function readToken(source: SecretSource, warn: (text: string) => void): string {
  const token = readSecret(source, warn, readText);
  if (TOKEN.test(token)) return token;
  const message = `The token in ${describeSource(source)} contains characters that are not allowed in a bearer token.`;
  throw new NodeFailure(message, ExitCode.usage, GENERATE_HINT);
}

/** Reads a secret, trimming a byte order mark and surrounding whitespace such as a trailing newline. */
function readSecret(
  source: SecretSource,
  warn: (text: string) => void,
  readFile = (file: NamedFile): string => readClusterSecret(file, warn),
): string {
  if (source.kind === 'file') warnIfWorldAccessible(source.path, source.from, warn);
  const text = (source.kind === 'text' ? source.text : readFile(source)).trim();
  const [suspicious] = SUSPICIOUS_CHARACTERS.find(([, pattern]) => pattern.test(text)) ?? [];
  if (suspicious !== undefined)
    warn(`${suspicious} in ${describeSource(source)} are treated as part of the secret.`);
  if (text.length >= SECRET_LENGTH_MIN) return text;
  const message = `The secret in ${describeSource(source)} is shorter than ${SECRET_LENGTH_MIN} characters.`;
  throw new NodeFailure(message, ExitCode.usage, GENERATE_HINT);
}

const describeSource = (source: SecretSource): string =>
  source.kind === 'text' ? source.from : `${source.path} (${source.from})`;

function readText({ path, from }: NamedFile): string {
  const text = decodeText(readNamed(path, from));
  if (text !== undefined) return text;
  const message = `The file ${path} (${from}) ${NOT_TEXT.problem}.`;
  throw new NodeFailure(message, ExitCode.usage, GENERATE_HINT);
}

function readClusterSecret({ path, from }: NamedFile, warn: (text: string) => void): string {
  const bytes = readNamed(path, from);
  // Warn instead of failing, because running nodes may already share this secret. All nodes must keep decoding the
  // secret the same way.
  if (!isUtf8(bytes))
    warn(
      `${path} (${from}) is not valid UTF-8. Convert the file to UTF-8 on all nodes at the same time.`,
    );
  return bytes.toString('utf8');
}

function readTls({ key, cert, ca }: TlsPaths, warn: (text: string) => void): TlsFiles {
  warnIfWorldAccessible(key.path, key.from, warn);
  const files = {
    key: readPem(key, 'PRIVATE KEY'),
    cert: readPem(cert, 'CERTIFICATE'),
    ca: readPem(ca, 'CERTIFICATE'),
  };
  try {
    createSecureContext(files);
    // `createSecureContext` does not notice if the key and the certificate use different algorithms, although every
    // handshake would then fail.
    const isPair = new X509Certificate(files.cert).checkPrivateKey(createPrivateKey(files.key));
    if (!isPair) throw new Error('the key does not match the first certificate');
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    const message = `Cannot use ${key.path}, ${cert.path} and ${ca.path} for TLS: ${why}.`;
    const hint = 'The key must match the certificate and must not have a passphrase.';
    throw new NodeFailure(message, ExitCode.usage, hint, error);
  }
  return files;
}

/** Reads the PEM blocks with the given label. Throws if there are none or a certificate is invalid. */
function readPem({ path, from }: NamedFile, label: string): string {
  const blocks = readPemBlocks(decodePem(readNamed(path, from)), label);
  const damaged = label === 'CERTIFICATE' ? blocks.findIndex((each) => !isCertificate(each)) : -1;
  if (blocks.length > 0 && damaged === -1) return blocks.join('\n');
  const what =
    damaged === -1
      ? `no PEM-encoded ${label}`
      : `an invalid certificate at position ${damaged + 1}`;
  const message = `The file ${path} (${from}) contains ${what}.`;
  throw new NodeFailure(message, ExitCode.usage, PEM_HINT);
}

/** Returns whether Node.js can parse the certificate. Node.js would silently ignore an invalid CA certificate. */
function isCertificate(pem: string): boolean {
  try {
    return new X509Certificate(pem).raw.length > 0;
  } catch {
    return false;
  }
}

function readNamed(path: string, from: string): Buffer {
  const fail = (what: string, cause?: unknown): never => {
    const message = `The file ${path} (${from}) ${what}.`;
    const hint = "Check the file's path, contents and permissions.";
    throw new NodeFailure(message, ExitCode.usage, hint, cause);
  };
  try {
    const { size } = statSync(path);
    if (size > FILE_BYTES_MAX) return fail('is too large to be a secret, key or certificate');
    const content = readFileSync(path);
    return content.toString('latin1').trim() === '' ? fail('is empty') : content;
  } catch (error) {
    if (error instanceof NodeFailure) throw error;
    const code = systemErrorCode(error);
    if (code === 'ENOENT') return fail('does not exist', error);
    return fail(`cannot be read (${code ?? String(error)})`, error);
  }
}

/** Warns if other users can read or write the file. Skipped on Windows, which has no POSIX permissions. */
function warnIfWorldAccessible(path: string, from: string, warn: (text: string) => void): void {
  if (IS_WINDOWS) return;
  const mode = statSync(path, { throwIfNoEntry: false })?.mode ?? 0;
  if ((mode & OTHERS) === 0) return;
  warn(
    `${path} (${from}) is accessible to all users on this machine. Restrict access with: chmod 600 ${path}`,
  );
}

/** Interval for polling the files for changes. Each poll takes a few microseconds. */
const POLL_MS = 1_000;

/** Debounce delay before reloading, because a key and its certificate are not written at the same instant. */
const DEBOUNCE_MS = 500;

/** Longest wait before rereading a certificate that is not valid yet, since the clock can be set. */
const RECHECK_MS_MAX = 60_000;

const NONE: SecretSettings = { clusterSecret: undefined, adminToken: undefined, tls: undefined };

const NAMES = {
  clusterSecret: 'cluster secret',
  adminToken: 'admin token',
  tls: 'certificate',
} as const;

interface SecretReloaderOptions {
  readonly settings: SecretSettings;
  /** The secrets loaded at startup. */
  readonly secrets: Secrets;
  readonly logger: Logger;
  /** Applies the reloaded secrets. */
  readonly renew: (secrets: Secrets) => void;
  /** Called after every reload, even if no value has changed. */
  readonly onReload: (hasInvalidSecret: boolean) => void;
}

/**
 * Reloads secrets and certificates when their files change. If a new value is invalid, the current value stays in
 * effect.
 */
export class SecretReloader {
  readonly #options: SecretReloaderOptions;
  #secrets: Secrets;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: SecretReloaderOptions) {
    this.#options = options;
    this.#secrets = options.secrets;
    for (const file of filesOf(options.settings)) {
      watchFile(file, { interval: POLL_MS, persistent: false }, () => this.#scheduleReload());
    }
    // The watchers miss changes made between the initial read and now.
    this.#scheduleReload();
  }

  /** Rereads all files and applies any changes. */
  reload(): void {
    const { settings, logger, renew, onReload } = this.#options;
    let hasInvalidSecret = false;
    const names = (['clusterSecret', 'adminToken', 'tls'] as const).filter((name) => {
      // A second read would find a pipe empty, or block the node until a program writes to it.
      if (filesOf({ ...NONE, [name]: settings[name] }).some(isPipe)) return false;
      const found = this.#read(name);
      if (found === undefined && settings[name] !== undefined) hasInvalidSecret = true;
      if (found === undefined || isDeepStrictEqual(found, this.#secrets[name])) return false;
      this.#secrets = { ...this.#secrets, [name]: found };
      return true;
    });
    onReload(hasInvalidSecret);
    if (names.length === 0) return;
    renew(this.#secrets);
    const what = names.map((name) => NAMES[name]).join(' and ');
    const { tls } = this.#secrets;
    const until =
      tls === undefined ? {} : { certificateUntil: new X509Certificate(tls.cert).validTo };
    logger.info({ event: 'secrets-renewed', names, ...until }, `Reloaded the ${what}`);
  }

  /** Stops watching the files. */
  stop(): void {
    clearTimeout(this.#timer);
    for (const file of filesOf(this.#options.settings)) unwatchFile(file);
  }

  #scheduleReload(delayMs = DEBOUNCE_MS): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.reload(), delayMs).unref();
  }

  /** Throws if a certificate that is valid now would be replaced by one that is not. */
  #checkReplacement(replacement: TlsFiles): void {
    const nowMs = Date.now();
    const current = readValidity(this.#secrets.tls);
    if (nowMs < current.validFromMs || nowMs >= current.validToMs) return;
    const { validFromMs, validToMs } = readValidity(replacement);
    const subject = `The certificate in ${this.#options.settings.tls?.cert.path} or one of its CAs`;
    if (nowMs >= validToMs)
      throw new Error(`${subject} expired at ${new Date(validToMs).toISOString()}.`);
    if (nowMs >= validFromMs) return;
    this.#scheduleReload(Math.min(validFromMs - nowMs, RECHECK_MS_MAX));
    throw new Error(`${subject} is not valid until ${new Date(validFromMs).toISOString()}.`);
  }

  #read<Name extends keyof Secrets>(name: Name): Secrets[Name] | undefined {
    const { settings, logger } = this.#options;
    try {
      const warn = (text: string): void => warnOperator(logger, { event: 'open-secret' }, text);
      const found = readSecrets({ ...NONE, [name]: settings[name] }, warn);
      if (found.tls !== undefined) this.#checkReplacement(found.tls);
      return found[name];
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      const text = `${why} Keeping the current ${NAMES[name]}.`;
      warnOperator(logger, { event: 'secrets-kept' }, text);
      return undefined;
    }
  }
}

function filesOf({ clusterSecret, adminToken, tls }: SecretSettings): string[] {
  const secrets = [clusterSecret, adminToken].map((source) =>
    source?.kind === 'file' ? source.path : undefined,
  );
  const files = [...secrets, tls?.key.path, tls?.cert.path, tls?.ca.path];
  return files.filter((file) => file !== undefined);
}
