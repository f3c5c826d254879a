import { readFileSync } from 'node:fs';
import { findJsonError, jsonMembers, propertySource } from '@rrmq/contract/internal';
import { NOT_TEXT, decodeText } from '@rrmq/contract/system';
import type { NodeAddress } from '@rrmq/raft';
import * as z from 'zod';
import { ExitCode, NodeFailure, systemErrorCode } from '../process/node-failure.ts';
import { unknownKeys } from './settings.ts';

export interface ConfigFile {
  /** The distinct addresses of all nodes, in node index order. */
  readonly addresses: readonly NodeAddress[];
  /** All other top-level keys, not yet validated. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** Paths of unknown keys in `addresses`, without duplicates. A key that looks like a typo comes with a suggestion. */
  readonly unknown: readonly string[];
}

const EXAMPLE = '{"addresses":[{"ip":"127.0.0.1","port":7001,"internal_port":7101}]}';

const PORT_EXPECTED = 'expected a port from 1 to 65535';

const portSchema = z.int(PORT_EXPECTED).min(1, PORT_EXPECTED).max(65_535, PORT_EXPECTED);

const ipSchema = z
  .string()
  .transform(hostOf)
  .refine((host) => /^[A-Za-z0-9.:_-]+$/.test(host), {
    message: 'expected an IP address or host name, optionally prefixed with "http://"',
  });

const ADDRESS_KEYS: readonly string[] = ['ip', 'port', 'internal_port'];

const fileSchema = z.looseObject({
  addresses: z
    .array(
      z.looseObject({ ip: ipSchema, port: portSchema, internal_port: portSchema.exactOptional() }),
    )
    .min(1, 'expected at least one address'),
});

/**
 * Reads and validates a config file.
 * @throws {NodeFailure} with the file path and the location of the error.
 */
export function readConfigFile(file: string): ConfigFile {
  return parseConfig(readText(file), file);
}

/** Parses and validates the contents of a config file. `file` is only used in error messages. */
export function parseConfig(text: string, file: string): ConfigFile {
  const parsed = fileSchema.safeParse(parseJson(text, file));
  if (!parsed.success) throw invalidConfig(file, parsed.error.issues.map(describeIssue).join('; '));
  const { addresses, ...settings } = parsed.data;
  requireUniqueKeys(text, file);
  const listed = addresses.map(({ ip, port, internal_port: internalPort = port }) => ({
    ip,
    port,
    internalPort,
  }));
  requireDistinct(listed, file);
  return { addresses: listed, settings, unknown: unknownIn(addresses) };
}

/** Throws if a known key has two different values, because `JSON.parse` keeps only the last one. */
function requireUniqueKeys(text: string, file: string): void {
  const check = (json: string, path: string, isKnown: (key: string) => boolean): void => {
    const values = new Map<string, string>();
    for (const { name, source } of jsonMembers(json).filter((each) => isKnown(each.name))) {
      const value = JSON.stringify(JSON.parse(source));
      if ((values.get(name) ?? value) !== value)
        throw invalidConfig(file, `${path}${name} appears twice with different values`);
      values.set(name, value);
    }
  };
  check(text, '', (key) => key === 'addresses' || unknownKeys({ [key]: true }).length === 0);
  for (const { name, source } of jsonMembers(propertySource(text, 'addresses') ?? ''))
    check(source, `addresses[${name}].`, (key) => ADDRESS_KEYS.includes(key));
}

function unknownIn(addresses: readonly object[]): string[] {
  const keys = new Set(addresses.flatMap((address) => Object.keys(address)));
  return [...keys]
    .filter((key) => !ADDRESS_KEYS.includes(key))
    .map((key) => {
      const suggestion = ADDRESS_KEYS.find((known) => normalizeKey(known) === normalizeKey(key));
      return `addresses[].${key}${suggestion === undefined ? '' : ` (did you mean ${suggestion}?)`}`;
    });
}

/** Normalizes a key so that `internalPort` and `internal-port` both match `internal_port`. */
const normalizeKey = (key: string): string => key.toLowerCase().replaceAll(/[_-]/g, '');

/**
 * Parses a node index.
 * @throws {NodeFailure} unless `text` is an integer from 0 to `count - 1`.
 */
export function parseIndex(text: string, count: number): number {
  const index = /^\d{1,9}$/.test(text) ? Number(text) : -1;
  if (index >= 0 && index < count) return index;
  const last = count - 1;
  const range = last === 0 ? 'must be 0' : `must be between 0 and ${last}`;
  const message = `Invalid node index ${JSON.stringify(text)}. The config file lists ${count} address${last === 0 ? '' : 'es'}, so the index ${range}.`;
  throw new NodeFailure(
    message,
    ExitCode.usage,
    'Pass the position of this node in "addresses", starting at 0.',
  );
}

/** Strips whitespace, `http://`, a trailing slash and IPv6 brackets from a host. */
function hostOf(ip: string): string {
  return ip
    .trim()
    .replace(/^http:\/\//i, '')
    .replace(/\/$/, '')
    .replace(/^\[(.*)\]$/, '$1');
}

function readText(file: string): string {
  const text = decodeText(readBytes(file));
  if (text !== undefined) return text;
  throw new NodeFailure(`Config file ${file} ${NOT_TEXT.problem}.`, ExitCode.usage, NOT_TEXT.hint);
}

function readBytes(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (error) {
    const hint = `Check the path, or create the file. Example: ${EXAMPLE}`;
    const message =
      systemErrorCode(error) === 'ENOENT'
        ? `Config file ${file} does not exist.`
        : `Cannot read config file ${file}: ${String(error)}.`;
    throw new NodeFailure(message, ExitCode.usage, hint, error);
  }
}

function parseJson(text: string, file: string): unknown {
  const error = findJsonError(text);
  if (error === undefined) return JSON.parse(text) as unknown;
  throw invalidConfig(file, `it is not valid JSON: ${error}`);
}

function describeIssue({ path, message }: z.core.$ZodIssue): string {
  const place = path.reduce<string>(
    (before, part) =>
      typeof part === 'number'
        ? `${before}[${part}]`
        : `${before}${before === '' ? '' : '.'}${String(part)}`,
    '',
  );
  return place === '' ? message : `${place}: ${message}`;
}

/** Throws if the same host and port appear twice. A node may use the same port for clients and peers, however. */
function requireDistinct(addresses: readonly NodeAddress[], file: string): void {
  const taken = new Map<string, string>();
  addresses.forEach(({ ip, port, internalPort }, index) => {
    const uses = [
      { port, as: `addresses[${index}].port` },
      ...(internalPort === port
        ? []
        : [{ port: internalPort, as: `addresses[${index}].internal_port` }]),
    ];
    for (const use of uses) {
      const key = `${ip}:${use.port}`;
      const other = taken.get(key);
      if (other !== undefined) throw invalidConfig(file, `${other} and ${use.as} both use ${key}`);
      taken.set(key, use.as);
    }
  });
}

function invalidConfig(file: string, what: string): NodeFailure {
  const hint = `Fix the file and try again. Example: ${EXAMPLE}`;
  return new NodeFailure(`Config file ${file} is invalid: ${what}.`, ExitCode.usage, hint);
}
