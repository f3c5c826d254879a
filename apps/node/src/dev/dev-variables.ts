// The nodes inherit this process's environment, which may have been set up for a real server.
import { type SettingName, environmentName, listGivenVariables } from '../settings/settings.ts';

/**
 * The settings that a local cluster decides for itself. It has fixed members on the loopback address,
 * serves plain HTTP, and reads the JSON logs of its nodes.
 */
const OWN_SETTINGS: readonly SettingName[] = [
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
  'logFormat',
];

/** These levels would hide the log events from which the cluster learns the state of its nodes. */
const QUIET_LEVELS: ReadonlySet<unknown> = new Set(['warn', 'error', 'fatal', 'silent']);

/** The names of the server variables that are set. Their values may be secret. */
export interface DevVariables {
  readonly applied: readonly string[];
  readonly ignored: readonly string[];
}

/** Decides which server variables apply to a local cluster. */
export function classifyVariables(
  environment: NodeJS.ProcessEnv,
  { nodeCount, hasMemoryFlag }: { readonly nodeCount: number; readonly hasMemoryFlag: boolean },
): DevVariables {
  const unusable = [...OWN_SETTINGS];
  if (QUIET_LEVELS.has(environment[environmentName('logLevel')])) unusable.push('logLevel');
  if (hasMemoryFlag) unusable.push('memoryBytes');
  if (nodeCount > 1) unusable.push('restoreFrom');
  const unusableNames = new Set(unusable.map(environmentName));
  const given = listGivenVariables(environment).toSorted();
  return {
    applied: given.filter((name) => !unusableNames.has(name)),
    ignored: given.filter((name) => unusableNames.has(name)),
  };
}
