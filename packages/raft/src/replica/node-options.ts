// Validates the options of `startRaft`.
import { isIPv4 } from 'node:net';
import { createSecureContext } from 'node:tls';
import { inspect, types } from 'node:util';
import type { Member, NodeAddress } from '../core/configuration.ts';
import { nodeId } from '../core/numbers.ts';
import type { StartRaftOptions } from './api.ts';
import { formatAddress, parseAddress } from './calls.ts';
import { RaftError, messageOf } from './raft-error.ts';

/** Node IDs and timer delays are stored in 32 bits. */
const INT_MAX = 2 ** 31 - 1;
const SECRET_LENGTH_MIN = 16;
const SNAPSHOT_AFTER_BYTES_MIN = 16_384;

export interface CheckedOptions extends StartRaftOptions {
  readonly members: readonly Member[];
  readonly address: NodeAddress;
  readonly listenHost: string;
  readonly timeoutMs: number;
  readonly snapshotAfterBytes: number;
}

type Rule = readonly [expected: string, test: (value: unknown) => boolean];

const integerFrom = (least: number): Rule => [
  `an integer from ${least} to ${INT_MAX}`,
  (value) => Number.isInteger(value) && Number(value) >= least && Number(value) <= INT_MAX,
];
const isObject = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const TEXT: Rule = ['a non-empty string', (value) => typeof value === 'string' && value !== ''];
const FUNCTION: Rule = ['a function', (value) => typeof value === 'function'];

const RULES: Readonly<Record<keyof StartRaftOptions, Rule>> = {
  id: integerFrom(1),
  peers: ["an object such as { 1: '127.0.0.1:7001', 2: '127.0.0.1:7002' }", isObject],
  directory: TEXT,
  machine: ['an object with the methods apply, snapshot and restore', isObject],
  join: ['a boolean', (value) => typeof value === 'boolean'],
  secret: [
    `a string with at least ${SECRET_LENGTH_MIN} characters`,
    (value) => typeof value === 'string' && value.length >= SECRET_LENGTH_MIN,
  ],
  tls: [
    'an object with key, cert and ca',
    (value) => ['key', 'cert', 'ca'].every((name) => Reflect.get(Object(value) as object, name)),
  ],
  listenHost: TEXT,
  timeoutMs: integerFrom(1),
  snapshotAfterBytes: integerFrom(SNAPSHOT_AFTER_BYTES_MIN),
  onEvent: FUNCTION,
  onFailure: FUNCTION,
};
const REQUIRED = new Set(['id', 'peers', 'directory', 'machine']);
/** Options whose values must stay out of error messages. */
const CONFIDENTIAL = new Set(['secret', 'tls']);

function invalid(message: string): never {
  throw new RaftError('invalid-options', message);
}

export function checkOptions(options: StartRaftOptions): CheckedOptions {
  checkTypes(options);
  checkMachine(options.machine);
  const { id, join, secret, tls, timeoutMs = 10_000, snapshotAfterBytes = 4_194_304 } = options;
  const members = membersOf(options.peers);
  const address =
    members.find((member) => member.id === id)?.address ??
    invalid(`Option "peers" must include the address of this node, which has ID ${id}.`);
  if (join === true && members.length === 1)
    invalid('To join a cluster, option "peers" must include at least one running member.');
  const { listenHost = address.ip } = options;
  const exposed = [listenHost, ...members.map((each) => each.address.ip)].find(isExposed);
  if (exposed !== undefined && secret === undefined) {
    invalid(
      `Option "secret" is required, because ${exposed} is not a loopback address. Use the same secret on all nodes.`,
    );
  }
  try {
    if (tls !== undefined) createSecureContext(tls);
  } catch (error) {
    invalid(`Option "tls" must hold a key and certificates in PEM format: ${messageOf(error)}.`);
  }
  return { ...options, members, address, listenHost, timeoutMs, snapshotAfterBytes };
}

function checkTypes(options: object): void {
  if (!isObject(options)) invalid('startRaft() takes { id, peers, directory, machine }.');
  const names = Object.keys(RULES);
  const stray = Object.keys(options).find((name) => !names.includes(name));
  if (stray !== undefined)
    invalid(`Option "${stray}" does not exist. The options are ${names.join(', ')}.`);
  for (const [name, [expected, test]] of Object.entries(RULES)) {
    const value: unknown = Reflect.get(options, name);
    if (value === undefined ? !REQUIRED.has(name) : test(value)) continue;
    const found = CONFIDENTIAL.has(name) ? '' : `, but it is ${inspect(value, { depth: 0 })}`;
    invalid(`Option "${name}" must be ${expected}${found}.`);
  }
}

export function checkMachine(machine: unknown): void {
  for (const name of ['apply', 'snapshot', 'restore']) {
    const method: unknown = Reflect.get(Object(machine) as object, name);
    if (typeof method !== 'function') invalid(`The machine must have a method named ${name}.`);
    if (types.isAsyncFunction(method))
      invalid(
        `machine.${name}() must be synchronous. Remove "async", and do any I/O outside the machine.`,
      );
  }
}

function membersOf(peers: StartRaftOptions['peers']): Member[] {
  const seen = new Set<string>();
  return Object.entries(peers).map(([key, text]) => {
    if (!/^[1-9]\d{0,8}$/.test(key))
      invalid(`The keys of "peers" must be positive integers, but one is ${inspect(key)}.`);
    const address =
      parseAddress(text) ??
      invalid(`The address of node ${key} must be "host:port", but it is ${inspect(text)}.`);
    if (seen.has(formatAddress(address))) invalid(`Two nodes in "peers" have the address ${text}.`);
    seen.add(formatAddress(address));
    return { id: nodeId(Number(key)), address };
  });
}

const isExposed = (host: string): boolean =>
  host !== 'localhost' && host !== '::1' && !(isIPv4(host) && host.startsWith('127.'));
