import { join } from 'node:path';
import type { NodeAddress } from '@rrmq/raft';
import type { Logger } from 'pino';
import * as z from 'zod';
import { readNote, writeWhole } from './data-directory.ts';
import { endpointText } from './endpoints.ts';
import { type Settings, flagName } from './settings.ts';

/** In the data directory: what the last start was told. No secret stands there. */
const TOLD_FILE = 'told.json';

const toldSchema = z.record(z.string(), z.string());

interface Start {
  readonly directory: string;
  readonly version: string;
  readonly address: NodeAddress;
  readonly settings: Settings;
  readonly logger: Logger;
}

/** Says what differs from the last start: that is the first question when a node behaves otherwise than yesterday. */
export async function tellChanges(start: Start): Promise<void> {
  const file = join(start.directory, TOLD_FILE);
  const before = readNote(file, toldSchema);
  const told = toldOf(start);
  const changes = [...new Set(Object.keys({ ...before, ...told }))]
    .filter((name) => before?.[name] !== told[name])
    .map((name) => ({ name, was: before?.[name] ?? null, is: told[name] ?? null }));
  if (changes.length === 0) return;
  if (before !== undefined) {
    const each = changes.map(({ name, was, is }) => `${name} ${was ?? 'none'} -> ${is ?? 'none'}`);
    const text = `differs from its last start: ${each.join('; ')}`;
    start.logger.info({ event: 'settings-changed', changes }, text);
  }
  // A node whose disk is full still serves.
  await writeWhole(file, told).catch(() => undefined);
}

function toldOf({ version, address, settings }: Start): Record<string, string> {
  const { listen, peers, allowOrigin, hostNames, tls, clusterSecret, adminToken } = settings;
  const { expect, dropAfterMs, pathPrefix, heartbeatMs, electionTimeoutMs } = settings;
  const { keepLogBytes, reserveBytes } = settings;
  const flags = {
    advertise: endpointText(address),
    listen: listen?.map(endpointText),
    peers: peers?.map(endpointText),
    ...{ expect, dropAfterMs, pathPrefix, hostNames, allowOrigin },
    ...{ heartbeatMs, electionTimeoutMs, keepLogBytes, reserveBytes },
  };
  const all = {
    version,
    'Node.js': process.versions.node,
    TLS: tls && 'set',
    'cluster secret': clusterSecret && 'set',
    'admin token': adminToken && 'set',
    ...Object.fromEntries(Object.entries(flags).map(([name, value]) => [flagName(name), value])),
  };
  const texts = Object.entries(all).map(([name, value]) => [name, String(value ?? '')] as const);
  return Object.fromEntries(texts.filter(([, text]) => text !== ''));
}
