// Finds the data directories under `rrmq-data`, and the address of the node that each one belongs to.
import { statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { nodeAddressSchema } from '@rrmq/contract/internal';
import type { NodeAddress } from '@rrmq/raft';
import { PRIVATE_FILE_MODE, hideFromGit } from '@rrmq/raft/internal';
import * as z from 'zod';
import { holdsLog, ifReadable, logFilesIn, namesIn, readJsonFile } from './data-directory.ts';
import { isEmbedded } from './directory-marker.ts';
import { readFounded } from './founded-file.ts';
import { readJoinedAddress } from './joined-file.ts';
import { readPreviousAddress } from './settings-changes.ts';

/** File that records the address list of a config file, next to the directories of that cluster's nodes. */
const ADDRESSES_FILE = 'addresses.json';

const addressesSchema = z.object({ addresses: z.array(nodeAddressSchema) });

/** Folder of `rrmq-node dev`, whose clusters are disposable and use the default ports. */
const DEV_FOLDER = 'dev';

/** Maximum number of folders to scan, so that the scan cannot delay startup. */
const FOLDERS_MAX = 1_000;

/** A data directory that contains a log, and the way in which its node was first started. */
export type StoredNode = { readonly directory: string; readonly address: NodeAddress } & (
  | { readonly kind: 'joined' }
  /** `first` lists the initial members. */
  | { readonly kind: 'peers' | 'config-file'; readonly first: readonly NodeAddress[] }
  /** The node was started with a config file and `--data-dir`, which does not record the list. */
  | { readonly kind: 'config-file-and-data-dir' }
);

/** Records the address list next to a default data directory, unless the list is already recorded. */
export function recordAddresses(directory: string, addresses: readonly NodeAddress[]): void {
  const folder = dirname(directory);
  hideFromGit(folder, [ADDRESSES_FILE]);
  try {
    const text = `${JSON.stringify({ addresses }, undefined, 2)}\n`;
    writeFileSync(join(folder, ADDRESSES_FILE), text, { flag: 'wx', mode: PRIVATE_FILE_MODE });
  } catch {
    // Either the file exists or the directory is not writable. In the latter case, opening the Raft log reports the
    // error.
  }
}

/** Returns the nodes whose data is in `root` or up to two levels below it. Skips unreadable folders. */
export function findStoredNodes(root: string): StoredNode[] {
  const list = (folder: string): string[] => ifReadable(() => namesIn(folder)) ?? [];
  const folders = list(root)
    .filter((name) => name !== DEV_FOLDER)
    .slice(0, FOLDERS_MAX)
    .map((name) => join(root, name));
  const nested = folders.flatMap((folder) =>
    list(folder)
      .filter((name) => /^node-\d+$/.test(name))
      .map((name) => join(folder, name)),
  );
  return [root, ...folders, ...nested]
    .filter((directory) => ifReadable(() => holdsLog(directory)) && !isEmbedded(directory))
    .flatMap((directory) => ifReadable(() => identify(directory)) ?? []);
}

function identify(directory: string): StoredNode | undefined {
  const joinedAt = readJoinedAddress(directory);
  if (joinedAt !== undefined) return { kind: 'joined', directory, address: joinedAt };
  const founded = readFounded(directory);
  const first =
    founded?.first ??
    readJsonFile(join(dirname(directory), ADDRESSES_FILE), addressesSchema)?.addresses;
  const address = first?.[founded?.index ?? Number(basename(directory).slice('node-'.length))];
  if (first !== undefined && address !== undefined)
    return { kind: founded === undefined ? 'config-file' : 'peers', directory, address, first };
  const previous = readPreviousAddress(directory);
  return previous && { kind: 'config-file-and-data-dir', directory, address: previous };
}

/** Returns the time at which a node last wrote to the log in the directory. */
export function lastWrittenAtMs(directory: string): number {
  const times = logFilesIn(directory).map(
    (name) => statSync(join(directory, name), { throwIfNoEntry: false })?.mtimeMs ?? 0,
  );
  return Math.max(0, ...times);
}
