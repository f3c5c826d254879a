import { mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { NodeAddress } from '@rrmq/raft';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { ExitCode, NodeFailure } from '../src/process/node-failure.ts';
import { directoryForConfigFile, directoryForPeers } from '../src/storage/default-directory.ts';
import { recordAddresses } from '../src/storage/stored-nodes.ts';

const at = (ip: string, port = 7001): NodeAddress => ({ ip, port, internalPort: port + 100 });
const [A, B, C, D, E] = [
  at('10.0.0.1'),
  at('10.0.0.2'),
  at('10.0.0.3'),
  at('10.0.0.4'),
  at('10.0.0.5'),
];
const LIST = [A, B, C];

let folder: TempFolder;
let writtenAt = 0;
beforeEach(() => void (folder = new TempFolder()));
afterEach(() => folder[Symbol.dispose]());

const inRoot = (name: string): string => join(folder.path, 'rrmq-data', name);

/** Creates a data directory that is newer than all earlier ones. */
function leave(directory: string, files: Readonly<Record<string, object>> = {}): string {
  mkdirSync(directory, { recursive: true });
  for (const [name, value] of Object.entries({ ...files, '1.log': {} }))
    writeFileSync(join(directory, name), JSON.stringify(value));
  writtenAt += 1;
  utimesSync(join(directory, '1.log'), writtenAt, writtenAt);
  return directory;
}

const joined = (address: NodeAddress, name = 'joined'): string =>
  leave(inRoot(name), { 'joined.json': { address, instanceId: 'a'.repeat(32), membership: null } });

const founder = (first: readonly NodeAddress[], index: number, name = 'node'): string =>
  leave(inRoot(name), { 'founded.json': { first, index } });

function configured(addresses: readonly NodeAddress[], index: number): string {
  const { directory } = withConfig(addresses, index);
  recordAddresses(directory, addresses);
  return leave(directory);
}

const withConfig = (addresses: readonly NodeAddress[], index: number) =>
  directoryForConfigFile(folder.path, addresses, index);

const withPeers = (peers: readonly NodeAddress[], ip?: string) =>
  directoryForPeers(folder.path, peers, ip === undefined ? undefined : { ip });

function failureOf(start: () => unknown): NodeFailure {
  try {
    start();
  } catch (error) {
    if (error instanceof NodeFailure) return error;
    throw error;
  }
  throw new Error('The node would have started.');
}

describe('the default data directory', () => {
  it.each<[string, () => string, () => { directory: string }]>([
    ['--join, then --peers', () => joined(A), () => withPeers(LIST)],
    ['--join, then --peers and --advertise', () => joined(D), () => withPeers(LIST, D.ip)],
    ['--join, then --peers with host names', () => joined(A), () => withPeers([at('mq-1')])],
    ['a replacement, then --peers', () => joined(C, 'replacement'), () => withPeers(LIST)],
    ['--peers, then reordered --peers', () => founder(LIST, 0), () => withPeers([C, B, A])],
    ['a config file, twice', () => configured(LIST, 1), () => withConfig(LIST, 1)],
  ])('is the one that has the data after %s', (_, first, second) => {
    const directory = first();
    expect(second()).toEqual({ directory, unused: [] });
  });

  const PEERS = '--peers 10.0.0.1:7001:7101,10.0.0.2:7001:7101,10.0.0.3:7001:7101';
  const FIRST = `${PEERS} --advertise 10.0.0.1:7001:7101 --data-dir`;

  it.each<[string, () => string, () => unknown, string]>([
    ['--join, then a config file', () => joined(A), () => withConfig(LIST, 0), 'node --data-dir'],
    ['--peers, then a config file', () => founder(LIST, 0), () => withConfig(LIST, 0), FIRST],
    ['a config file, then --peers', () => configured(LIST, 0), () => withPeers(LIST), FIRST],
    ['a forgotten --data-dir', () => founder(LIST, 0, 'mine'), () => withPeers(LIST), FIRST],
    ['a reordered list', () => configured(LIST, 0), () => withConfig([C, B, A], 2), FIRST],
    ['a list with one survivor', () => configured(LIST, 0), () => withConfig([A], 0), FIRST],
    ['a longer list', () => configured(LIST, 0), () => withConfig([...LIST, D, E], 4), FIRST],
    [
      'new peer ports',
      () => configured(LIST, 0),
      () =>
        withConfig(
          LIST.map((address) => ({ ...address, internalPort: 9 })),
          0,
        ),
      FIRST,
    ],
    [
      '--join, then another name for the host',
      () => joined(A),
      () => withPeers([at('mq-1')], 'mq-1'),
      'node --data-dir',
    ],
    [
      'a config file with --data-dir, then without',
      () => leave(inRoot('mine'), { 'told.json': { '--advertise': '10.0.0.1:7001:7101' } }),
      () => withConfig(LIST, 0),
      'original config file and --data-dir',
    ],
    [
      '--peers, then --join, then --peers',
      () => founder(LIST, 0) && joined(A),
      () => withPeers(LIST),
      'node --data-dir',
    ],
    [
      'a config file, then --join, then the config file',
      () => configured(LIST, 0) && joined(A),
      () => withConfig(LIST, 0),
      'node --data-dir',
    ],
  ])('is refused with the right command after %s', (_, first, second, command) => {
    const directory = first();
    const { exitCode, hint } = failureOf(second);
    expect(exitCode).toBe(ExitCode.dataDirectory);
    expect(hint).toContain(`${command} ${directory}\n`);
  });

  it.each<[string, () => unknown, () => { unused: readonly string[] }]>([
    ['another node of the list', () => configured(LIST, 0), () => withConfig(LIST, 1)],
    ['a founder that used --peers', () => founder(LIST, 0), () => withConfig(LIST, 1)],
    ['a founder that used a config file', () => configured(LIST, 0), () => withPeers(LIST, B.ip)],
    ['a joined node on another port', () => joined(at(A.ip, 7002)), () => withPeers(LIST)],
    ['a joined node on another host', () => joined(D), () => withConfig(LIST, 0)],
    ['another cluster', () => configured([D, E], 0), () => withConfig(LIST, 0)],
    ['a development cluster', () => founder(LIST, 0, 'dev/node-0'), () => withPeers(LIST)],
  ])('can be next to %s', (_, first, second) => {
    first();
    expect(second().unused).toEqual([]);
  });

  it('stays apart for a founder and a joined node that restart with the same --peers', () => {
    const [first, second] = [founder(LIST, 0), joined(B)];
    expect(withPeers(LIST)).toEqual({ directory: first, unused: [] });
    expect(withPeers(LIST, B.ip)).toEqual({ directory: second, unused: [] });
  });

  it('reports older data for the same address', () => {
    const earlier = joined(A);
    const directory = founder(LIST, 0);
    expect(withPeers(LIST)).toEqual({ directory, unused: [earlier] });
  });

  it('reports the data of an unrelated cluster that used the same port', () => {
    const earlier = configured([A, D, E], 0);
    expect(withConfig(LIST, 0).unused).toEqual([earlier]);
  });
});
