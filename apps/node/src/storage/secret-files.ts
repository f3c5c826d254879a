import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import * as z from 'zod';
import { warnOperator } from '../process/logger.ts';
import { ExitCode, NodeFailure, systemErrorCode } from '../process/node-failure.ts';
import { fileHoldsSecret } from '../settings/secrets.ts';
import {
  type SettingSources,
  type Settings,
  environmentName,
  findSetting,
  flagName,
} from '../settings/settings.ts';
import { isMissing, writeJsonAtomically } from './data-directory.ts';
import { explainFailure } from './explain-failure.ts';

/** File in the data directory that records the paths of the secret and TLS files. Their contents are never stored. */
export const SECRET_FILES_FILE = 'secret-files.json';

const path = z.string().min(1).exactOptional();

const filesSchema = z.object({
  clusterSecretFile: path,
  adminTokenFile: path,
  tlsKey: path,
  tlsCert: path,
  tlsCa: path,
  /** The environment variable that supplied the cluster secret. Omitted if the secret came from a file. */
  clusterSecretVariable: path,
});

/** Absolute paths, keyed by setting name. */
type SecretFiles = z.infer<typeof filesSchema>;

/** The secret and TLS files used by the previous run, so that the node can restart without repeating those flags. */
export interface RememberedFiles {
  /** Path of the JSON file that lists the secret and TLS files. */
  readonly file: string;
  readonly files: SecretFiles;
}

/**
 * Reads the paths saved by the previous run.
 * @throws {NodeFailure} if the file of saved paths is unreadable. Ignoring that file could start the node without
 * authentication or TLS.
 */
export function readRemembered(directory: string): RememberedFiles {
  const file = resolve(join(directory, SECRET_FILES_FILE));
  try {
    const { adminTokenFile, ...files } = filesSchema.parse(JSON.parse(readFileSync(file, 'utf8')));
    // The admin token may have been needed only to join, so a missing token file is not an error.
    const exists = adminTokenFile !== undefined && existsSync(adminTokenFile);
    return { file, files: { ...files, ...(exists ? { adminTokenFile } : {}) } };
  } catch (error) {
    if (isMissing(error)) return { file, files: {} };
    const code = systemErrorCode(error);
    // Supervisors restart a node after a disk failure, which may have passed by then.
    if (code === 'EIO') throw explainFailure(error, { directory });
    const hint =
      code === 'EACCES'
        ? 'Check the permissions of the file and its directory.'
        : 'Delete the file, then start the node with all of its secret and TLS flags.';
    throw new NodeFailure(`Cannot read ${file}.`, ExitCode.dataDirectory, hint, error);
  }
}

/**
 * Removes the environment variable of a secret if the secret's file contains the same value. An operator's shell often
 * exports the admin token for the CLI. The file is kept, because only a file can be reloaded and remembered.
 */
export function withoutRepeatedSecrets(sources: SettingSources): SettingSources {
  const environment = { ...sources.environment };
  for (const name of ['clusterSecret', 'adminToken'] as const) {
    const variable = environmentName(name);
    const [text, file] = [environment[variable], findSetting(`${name}File`, sources)];
    if (text !== undefined && file !== undefined && fileHoldsSecret(file, text))
      environment[variable] = undefined;
  }
  return { ...sources, environment };
}

/**
 * Durably saves the paths of the secret and TLS files. Paths that came from the config file are not saved, so that
 * removing them from the config file takes effect. A failure only logs a warning, because a node with a full disk
 * should still start.
 */
export async function rememberFiles(
  directory: string,
  settings: Settings,
  logger: Logger,
): Promise<void> {
  try {
    const files = filesSchema.parse(filesOf(settings));
    const before = readRemembered(directory);
    if (!isDeepStrictEqual(files, before.files)) await writeJsonAtomically(before.file, files);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    const text = `Could not save the paths of the secret and TLS files (${why}). Pass the same flags the next time you start this node.`;
    warnOperator(logger, { event: 'files-not-noted' }, text);
  }
}

function filesOf({ clusterSecret, adminToken, tls }: Settings): SecretFiles {
  const sources = {
    clusterSecretFile: clusterSecret,
    adminTokenFile: adminToken,
    tlsKey: tls?.key,
    tlsCert: tls?.cert,
    tlsCa: tls?.ca,
  };
  const named = Object.entries(sources).flatMap(([name, source]) =>
    source === undefined || !('path' in source) || source.storedIn === 'config-file'
      ? []
      : [[name, resolve(source.path)] as const],
  );
  const variable =
    clusterSecret?.kind === 'text' ? { clusterSecretVariable: clusterSecret.from } : {};
  return { ...Object.fromEntries(named), ...variable };
}

/**
 * Logs which secret and TLS files were carried over from the previous run.
 * @throws {NodeFailure} if the cluster secret came from the environment last time and no secret is set now.
 */
export function checkRemembered(
  { file, files }: RememberedFiles,
  { clusterSecret, adminToken, tls }: Settings,
  logger: Logger,
): void {
  if (files.clusterSecretVariable !== undefined && clusterSecret === undefined) {
    const variable = environmentName('clusterSecret');
    const message = `${variable} is not set. This node last started with a cluster secret from that variable. Without the secret, the peers will reject this node.`;
    const hint = `Set the variable, or pass ${flagName('clusterSecretFile')}. If the cluster no longer uses a secret, delete ${file}.`;
    throw new NodeFailure(message, ExitCode.usage, hint);
  }
  const used = [clusterSecret, adminToken, tls?.key, tls?.cert, tls?.ca].flatMap((source) =>
    source !== undefined && 'path' in source && source.storedIn === 'data-directory'
      ? [source.path]
      : [],
  );
  if (used.length === 0) return;
  const text = `Using the secret and TLS files from the previous run: ${used.join(', ')}. To stop using these files, delete ${file}.`;
  logger.info({ event: 'files-remembered', files: used }, text);
}
