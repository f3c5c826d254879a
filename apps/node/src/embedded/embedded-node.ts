import type { AddressInfo } from 'node:net';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { MemoryStoreHost } from '@rrmq/queue';
import { DirectoryLocked, NodeRandom, WrongDirectory, newInstanceId, nodeId } from '@rrmq/raft';
import { guardDataDirectory } from '@rrmq/raft/internal';
import { type NodeOverrides, type RunningNode, startNode } from '../compose.ts';
import { readManifest } from '../manifest.ts';
import { HeldPort, holdPort } from '../network/ports.ts';
import { openLog } from '../process/logger.ts';
import { ExitCode } from '../process/node-failure.ts';
import { readSecrets } from '../settings/secrets.ts';
import { resolveSettings } from '../settings/settings.ts';
import { explainFailure } from '../storage/explain-failure.ts';
import { claimDirectory } from './embedded-directory.ts';
import { MemoryDisk } from './memory-disk.ts';
import { EmbeddedError, type NodeOptions, type Problem } from './protocol.ts';
import type { QueueClock } from './queue-clock.ts';

const IP = '127.0.0.1';

/**
 * The directory name of an in-memory node. It is not a valid path, so the startup checks that read the data directory
 * cannot find another node's files.
 */
const NO_DIRECTORY = '\0memory';

/** Small segments let an in-memory log free its memory soon after the messages are consumed. */
const MEMORY_SEGMENT_BYTES = 4_194_304;

/** The first log writes normally take a few milliseconds. After this long, clients wait for the node instead. */
const SERVING_MS_MAX = 5_000;

/** Starts the single node of an embedded queue. The node ignores the `RRMQ_` environment variables. */
export async function startEmbeddedNode(
  { dataDir, port: wanted, logLevel }: NodeOptions,
  clock: QueueClock,
  onFailure: (error: Error) => void,
): Promise<RunningNode> {
  const flags = {
    logLevel,
    logFormat: 'pretty',
    ...(dataDir === undefined && { keepLogBytes: 0 }),
  };
  const sources = { flags, environment: {}, file: {}, filePath: 'no file', isTerminal: false };
  const settings = resolveSettings(sources);
  const { holder } = await holdPort({ ip: IP, port: wanted, origin: 'flags' });
  const { port } = holder.address() as AddressInfo;
  const address = { ip: IP, port, internalPort: port };
  const id = nodeId(1);
  // The ID is random because unrelated queues can get the same port. An existing directory keeps its stored ID.
  const clusterId = newInstanceId(new NodeRandom());
  if (dataDir !== undefined) {
    guardDataDirectory(dataDir);
    await claimDirectory(dataDir);
  }
  const storage = dataDir === undefined ? inMemory() : {};
  const running = await startNode(
    {
      address,
      origin: 'flags',
      held: [new HeldPort(port, holder)],
      create: { nodeId: id, clusterId, members: [{ id, address }], storedWins: true },
      directory: dataDir ?? NO_DIRECTORY,
      settings,
      secrets: readSecrets(settings, () => undefined),
      version: readManifest().version,
      logger: openLog(settings, {}),
      onFailure,
      overrides: {
        ...storage,
        ports: { ...storage.ports, clock },
        dueTimers: clock,
        // There is no other node that clients could move to during a grace period.
        httpLimits: { farewellMs: 0 },
      },
    },
    () => undefined,
  );
  if (running.node.status().members.length > 1) {
    await running.stop();
    throw new EmbeddedError(clusterProblem(dataDir));
  }
  await untilServing(running);
  return running;
}

/** Waits for the first log writes, so that the caller's first request can use every feature. */
export async function untilServing({ node, queue }: RunningNode): Promise<void> {
  const giveUpAtMs = performance.now() + SERVING_MS_MAX;
  const isServing = () => node.status().ready && queue.version >= queue.supportedVersion;
  while (!isServing() && performance.now() < giveUpAtMs) await setTimeout(1);
}

function inMemory(): NodeOverrides {
  const segmentBytes = { first: MEMORY_SEGMENT_BYTES, later: MEMORY_SEGMENT_BYTES };
  return {
    ports: { disk: new MemoryDisk() },
    storeHost: new MemoryStoreHost({ delay: () => setImmediate() }),
    log: { ballastBytes: 0, segmentBytes },
  };
}

function clusterProblem(directory: string | undefined): Problem {
  const message = `Data directory ${directory} belongs to a cluster with several members. Start it with rrmq-node.`;
  return { code: 'data-directory', message };
}

/** Describes an error in terms of `startEmbedded`, because the node's hints name command-line flags. */
export function problemOf(error: unknown, dataDir: string | undefined): Problem {
  if (error instanceof EmbeddedError) return { code: error.code, message: error.message };
  if (error instanceof WrongDirectory) return clusterProblem(dataDir);
  if (error instanceof DirectoryLocked) {
    const message = `Data directory ${dataDir} is in use. Close the queue or node that uses it, or use a different dataDir.`;
    return { code: 'data-directory', message };
  }
  const { exitCode, message, hint } = explainFailure(error, { directory: dataDir ?? 'memory' });
  if (exitCode === ExitCode.portTaken)
    return { code: 'port-unavailable', message: `${message} Omit "port" to use a free port.` };
  return {
    code: exitCode === ExitCode.dataDirectory ? 'data-directory' : 'failed',
    message: `${message} ${hint.replaceAll('--data-dir', 'dataDir')}`,
    cause: error,
  };
}
