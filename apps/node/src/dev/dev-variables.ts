// The nodes inherit this process's environment, which may have been set up for a real server.
import { isIP } from 'node:net';
import type { NodeAddress } from '@rrmq/raft';
import * as z from 'zod';
import { type Endpoint, isAnyAddress } from '../network/endpoints.ts';
import {
  type SecretName,
  type SettingName,
  environmentName,
  listGivenVariables,
} from '../settings/settings.ts';

/**
 * The settings that a local cluster decides for itself. It has fixed members on the loopback address,
 * serves plain HTTP without secrets, and reads the JSON logs of its nodes. The backup locations and the
 * webhook may belong to a real server, so it neither saves nor restores a backup, and sends no notices.
 */
const OWN_SETTINGS: readonly (SettingName | SecretName)[] = [
  'dataDir',
  'advertise',
  'peers',
  'expect',
  'forceBootstrap',
  'joinOnly',
  'dropAfterMs',
  'tlsKey',
  'tlsCert',
  'tlsCa',
  'clusterSecret',
  'clusterSecretFile',
  'adminToken',
  'adminTokenFile',
  'backupTo',
  'backupIntervalMs',
  'backupKeep',
  'backupKeepDays',
  'restoreFrom',
  'alertUrl',
  'alertFormat',
  'logFormat',
];

/** These levels would hide the log events from which the cluster learns the state of its nodes. */
const QUIET_LEVELS: ReadonlySet<unknown> = new Set(['warn', 'error', 'fatal', 'silent']);

const CLIENT_VARIABLES = ['RRMQ_URL', 'RRMQ_TOKEN', 'RRMQ_ADMIN_TOKEN'];

/** The names of the server variables that are set. Their values may be secret. */
export interface DevVariables {
  readonly applied: readonly string[];
  readonly ignored: readonly string[];
  /** The variables that would lead the CLI to another server, or make it send that server's tokens. */
  readonly ofClients: readonly string[];
}

interface DevChoices {
  readonly addresses: readonly NodeAddress[];
  /** The value of `RRMQ_LISTEN`. */
  readonly listen: readonly Endpoint[] | undefined;
  readonly hasMemoryFlag: boolean;
}

/** Decides which server variables apply to a local cluster. */
export function classifyVariables(
  environment: NodeJS.ProcessEnv,
  { addresses, listen, hasMemoryFlag }: DevChoices,
): DevVariables {
  const unusable = [...OWN_SETTINGS];
  if (QUIET_LEVELS.has(environment[environmentName('logLevel')])) unusable.push('logLevel');
  // Clients outside a container can reach the cluster only if it is open.
  const { data: requireTokens } = z
    .stringbool()
    .safeParse(environment[environmentName('requireTokens')]);
  if (requireTokens !== false) unusable.push('requireTokens');
  if (hasMemoryFlag) unusable.push('memoryBytes');
  if (listen !== undefined && !addresses.every((address) => isServed(address, listen)))
    unusable.push('listen');
  const unusableNames = new Set(unusable.map(environmentName));
  const given = listGivenVariables(environment).toSorted();
  return {
    applied: given.filter((name) => !unusableNames.has(name)),
    ignored: given.filter((name) => unusableNames.has(name)),
    ofClients: CLIENT_VARIABLES.filter((name) => (environment[name] ?? '') !== ''),
  };
}

/** Returns whether a node that binds to `listen` can be reached at `address`. A host name may lead there. */
function isServed(address: NodeAddress, listen: readonly Endpoint[]): boolean {
  return listen.some(({ ip, port = address.port }) => {
    const hasHost = ip === address.ip || isAnyAddress(ip) || isIP(ip) === 0;
    return hasHost && port === address.port;
  });
}
