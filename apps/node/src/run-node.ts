import { isatty } from 'node:tty';
import { type Member, type NewNode, type NodeAddress, clusterIdOf, nodeId } from '@rrmq/raft';
import type { Logger } from 'pino';
import { type NodePlan, startNode } from './compose.ts';
import { parseIndex, readConfigFile } from './config-file.ts';
import {
  type DataOwner,
  defaultDirectory,
  findEarlierData,
  noteAddresses,
  warnOfRemoteDisk,
} from './data-directory.ts';
import type { WantedAddress } from './join/join-flags.ts';
import { Lifetime } from './lifetime.ts';
import { openLog, warnAloud } from './logger.ts';
import { type NodeFailure, explainFailure } from './node-failure.ts';
import { endProcess, standardError } from './output.ts';
import { warnOfAnyAddress } from './ports.ts';
import { readRemembered, rememberFiles, tellRemembered } from './secret-files.ts';
import { Renewal, type Secrets, readSecrets } from './secrets.ts';
import {
  type SettingSources,
  type Settings,
  findDataDir,
  resolveSettings,
  unknownKeys,
} from './settings.ts';

/** What both ways of starting a node need to know of the command line. */
interface StartCommand {
  readonly flags: Readonly<Record<string, unknown>>;
  readonly version: string;
  /** Called when the node has loaded all that it needs. */
  readonly keepCompiled: () => Promise<void>;
}

/** The program's main use: a node of the config file, until it is told to stop. */
export interface NodeCommand extends StartCommand {
  readonly configPath: string;
  readonly indexText: string;
}

/** A node that joins a running cluster, or has done so before. */
export interface JoinCommand extends StartCommand {
  readonly url: string | undefined;
  readonly wanted: WantedAddress;
  readonly as: 'voter' | 'learner';
  readonly replaces: number | undefined;
  /** The flags about joining that were typed. */
  readonly typed: readonly string[];
}

/**
 * Runs a node. Resolves when it listens; the process then goes on until a signal. @throws {NodeFailure} for what is
 * wrong before there is a log.
 */
export async function runNode(command: NodeCommand): Promise<void> {
  const { configPath } = command;
  const { addresses, settings: file, unknown } = readConfigFile(configPath);
  const index = parseIndex(command.indexText, addresses.length);
  const members = membersOf(addresses);
  const owner = { clusterId: clusterIdOf(members), addresses, index };
  const sources = sourcesOf(command, file, configPath);
  const directory = findDataDir(sources) ?? defaultDirectory(owner, process.cwd());
  const setup = setUp(sources, directory, { node: index + 1 });
  const { settings, logger } = setup;
  for (const key of [...unknown, ...unknownKeys(file)]) {
    warnOfUnknownKey(logger, key, configPath);
  }
  const ips = addresses.map(({ ip }) => ip);
  warnOfAnyAddress(logger, ips, configPath);
  const create: NewNode = {
    nodeId: nodeId(index + 1),
    clusterId: owner.clusterId,
    members,
    // A directory that the operator named is trusted; the default one is named after the list.
    storedWins: settings.dataDir !== undefined,
  };
  await run(command, setup, async (options) => {
    const address = ownAddress(addresses, index);
    const plan: NodePlan = { address, origin: 'config-file', held: [], create, ...options };
    const running = await startNode(plan, () => prepareDirectory(owner, settings, logger));
    tellStoredMembership(logger, members, running.node.status().members);
    return running;
  });
}

/** Runs a node that no config file lists, as `runNode` does. */
export async function runJoinedNode(command: JoinCommand): Promise<void> {
  const { defaultJoinedDirectory, joinNode } = await import('./join/join-node.ts');
  const sources = sourcesOf(command, {}, 'no file');
  const directory = findDataDir(sources) ?? defaultJoinedDirectory(process.cwd());
  const setup = setUp(sources, directory, {});
  const { logger, remember, secrets } = setup;
  await run(command, setup, async (options, lifetime) => {
    const credentials = { adminToken: secrets.adminToken, ca: secrets.tls?.ca.toString() };
    const joining = { ...command, ...credentials, directory, logger, remember };
    const joined = await lifetime.whileWaiting(() => joinNode(joining));
    logger.setBindings({ node: joined.create.nodeId });
    return startNode({ ...joined, origin: 'joined', ...options }, () => undefined);
  });
}

function sourcesOf(
  { flags }: StartCommand,
  file: Readonly<Record<string, unknown>>,
  filePath: string,
): SettingSources {
  return { flags, environment: process.env, file, filePath, isTerminal: isatty(1) };
}

interface Setup extends Pick<NodePlan, 'logger' | 'directory' | 'settings' | 'secrets'> {
  /** Writes down by which files the node was started. */
  readonly remember: () => Promise<void>;
}

/** Resolves the settings, opens the log and reads the secrets, with warnings for what weakens them. */
function setUp(sources: SettingSources, directory: string, logFields: object): Setup {
  const remembered = readRemembered(directory);
  const settings = resolveSettings({ ...sources, remembered });
  const logger = openLog(settings, logFields);
  tellRemembered(remembered, settings, logger);
  const secrets = readSecrets(settings, (text) =>
    warnAloud(logger, { event: 'open-secret' }, text),
  );
  if (secrets.tls !== undefined && secrets.clusterSecret === undefined) {
    const text =
      'there is TLS and no cluster secret: whoever reaches the port for peers can pass for a node';
    warnAloud(logger, { event: 'no-cluster-secret' }, text);
  }
  const remember = (): Promise<void> =>
    rememberFiles(directory, settings, { configPath: sources.filePath, logger });
  return { logger, directory, settings, secrets, remember };
}

type StartOptions = Setup & Pick<NodePlan, 'version' | 'onFailure'>;

/** Starts a node and ties the process to it: whatever goes wrong ends in words and an exit code. */
async function run(
  { version, keepCompiled }: StartCommand,
  setup: Setup,
  start: (options: StartOptions, lifetime: Lifetime) => ReturnType<typeof startNode>,
): Promise<void> {
  const { logger, directory, settings, secrets, remember } = setup;
  const crash = (error: unknown): void => {
    const failure = explainFailure(error, { directory });
    const stack = failure.isUsers ? {} : { err: failure.cause ?? failure };
    logger.fatal({ event: 'failed', ...stack, code: failure.exitCode }, failure.message);
    exitWith(failure);
  };
  const lifetime = new Lifetime({ logger, crash });
  try {
    const running = await start({ ...setup, version, onFailure: crash }, lifetime);
    await remember();
    const { ip, port, internalPort } = running.address;
    const startMs = Math.round(performance.now());
    const where = { ip, port, internalPort, directory, pid: process.pid, startMs };
    const scheme = secrets.tls === undefined ? 'http' : 'https';
    logger.info({ event: 'listening', ...where }, `listens on ${scheme}://${ip}:${port}`);
    void running.warm.then(keepCompiled);
    void warnOfRemoteDisk(logger, directory);
    const renew = (renewed: Secrets): void => running.renew(renewed);
    const renewal = new Renewal({ settings, secrets, logger, renew });
    const stop = (): Promise<void> => {
      renewal.stop();
      return running.stop();
    };
    await lifetime.started({ reload: () => renewal.look(), stop });
  } catch (error) {
    crash(error);
  }
}

/** The members that an address list stands for: ids count from 1. */
function membersOf(addresses: readonly NodeAddress[]): Member[] {
  return addresses.map((address, index) => ({ id: nodeId(index + 1), address }));
}

function ownAddress(addresses: readonly NodeAddress[], index: number): NodeAddress {
  const address = addresses[index];
  if (address === undefined) throw new RangeError(`no address has index ${index}`);
  return address;
}

/** The config file is only the first membership. */
function tellStoredMembership(
  logger: Logger,
  listed: readonly Member[],
  stored: readonly Member[],
): void {
  if (clusterIdOf(stored) === clusterIdOf(listed)) return;
  const members = stored.map(({ id, address: { ip, port } }) => `${id} ${ip}:${port}`).join(', ');
  const text = `the address list of the config file is not the membership in the data directory, which holds: ${members}`;
  const fields = { event: 'stored-membership', members: stored };
  warnAloud(logger, fields, text);
}

/** Says on standard error why the program ends and what to do, and ends it. */
export function exitWith({ message, hint, exitCode }: NodeFailure): never {
  standardError.write(`rrmq-node: ${message}\n${hint}\n`);
  endProcess(exitCode);
}

/** Prepares the default directory; one that the operator named is left alone. */
function prepareDirectory(owner: DataOwner, { dataDir }: Settings, logger: Logger): void {
  if (dataDir !== undefined) return;
  const workingDirectory = process.cwd();
  noteAddresses(defaultDirectory(owner, workingDirectory), owner);
  for (const earlier of findEarlierData(owner, workingDirectory)) {
    const text = `${earlier} holds data of a node with this address, made with another address list. This node does not use it: an edited list is a new cluster. Restore the list to have those messages back, or remove that folder.`;
    const fields = { event: 'earlier-data', directory: earlier };
    warnAloud(logger, fields, text);
  }
}

function warnOfUnknownKey(logger: Logger, key: string, file: string): void {
  logger.warn({ event: 'unknown-setting', key }, `${file} has a key that means nothing: ${key}`);
}
