// The server of `rrmq backup open` and `rrmq backup missing`. Its standard input ties it to the
// CLI. An IPC channel would do too, but would keep the small budget's heap settings from applying.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { formatReport } from '@rrmq/backups';
import { NodeRandom, newInstanceId, nodeId } from '@rrmq/raft';
import { type RunningNode, startNode } from '../compose.ts';
import { untilServing } from '../embedded/embedded-node.ts';
import { readManifest } from '../manifest.ts';
import { HeldPort, holdPort } from '../network/ports.ts';
import { applyHeapSettings } from '../process/heap-settings.ts';
import { openLog } from '../process/logger.ts';
import { ExitCode } from '../process/node-failure.ts';
import { exitProcess, standardOutput } from '../process/output.ts';
import { SMALL_BUDGET_BYTES } from '../settings/memory-budget.ts';
import { readSecrets } from '../settings/secrets.ts';
import { resolveSettings } from '../settings/settings.ts';
import { explainFailure } from '../storage/explain-failure.ts';
import { claimScratchDirectory } from './scratch-directory.ts';
import { stopClockUntilResume } from './stopped-clock.ts';

const IP = '127.0.0.1';

/** The time that the CLI's command gets to exit by itself, and then this server. */
const GRACE_MS = 3000;
const POLL_MS = 20;

export interface TemporaryFlags {
  readonly reserveBytes?: string;
  readonly frozen?: true;
  /** The Unix time in milliseconds at which the clock stands until receiving is resumed. */
  readonly stoppedAt?: string;
}

/**
 * Starts an empty server, reports its URL and token, and runs until its standard input ends.
 * It reports the reason for any failure.
 *
 * The last line of the input can name a process, or a process group as a negative number. The
 * server ends it too, because a killed CLI cannot end the command that it has started.
 */
export async function temporaryServerCommand(
  directory: string,
  flags: TemporaryFlags,
): Promise<never> {
  applyHeapSettings(SMALL_BUDGET_BYTES, []);
  const fail = (error: unknown): never => {
    const { message, exitCode } = explainFailure(error, { directory });
    standardOutput.write(formatReport({ kind: 'failed', reason: message }));
    return exitProcess(exitCode);
  };
  process.on('uncaughtException', fail);
  try {
    claimScratchDirectory(directory);
    const token = randomBytes(32).toString('hex');
    const running = await start(directory, token, flags, fail);
    await untilServing(running);
    const url = `http://${IP}:${running.address.port}`;
    standardOutput.write(formatReport({ kind: 'serving', url, token }));
    await endProcess(Number(await readLastLine()));
    await Promise.race([running.stop(), setTimeout(GRACE_MS)]);
  } catch (error) {
    fail(error);
  }
  return exitProcess(ExitCode.done);
}

async function start(
  directory: string,
  token: string,
  { reserveBytes, frozen, stoppedAt }: TemporaryFlags,
  onFailure: (error: Error) => void,
): Promise<RunningNode> {
  const environment = {
    RRMQ_ADMIN_TOKEN: token,
    RRMQ_REQUIRE_TOKENS: 'true',
    RRMQ_MEMORY_BYTES: String(SMALL_BUDGET_BYTES),
    RRMQ_KEEP_LOG_BYTES: '0',
    RRMQ_RESERVE_BYTES: reserveBytes,
    RRMQ_LOG_LEVEL: 'silent',
  };
  const sources = { flags: {}, environment, file: {}, filePath: 'no file', isTerminal: false };
  const settings = resolveSettings(sources);
  const { holder } = await holdPort({ ip: IP, port: 0, origin: 'flags' });
  const { port } = holder.address() as AddressInfo;
  const address = { ip: IP, port, internalPort: port };
  const id = nodeId(1);
  const clusterId = newInstanceId(new NodeRandom());
  return startNode(
    {
      address,
      origin: 'flags',
      held: [new HeldPort(port, holder)],
      create: { nodeId: id, clusterId, members: [{ id, address }], storedWins: true },
      directory,
      settings,
      secrets: readSecrets(settings, () => undefined),
      version: readManifest().version,
      logger: openLog(settings, {}),
      onFailure,
      isDisposable: true,
      overrides: {
        ...(stoppedAt !== undefined && stopClockUntilResume(Number(stoppedAt))),
        log: { ballastBytes: 0 },
        httpLimits: { farewellMs: 0 },
        // Production runs the schedules, including any that a worker declares here.
        skippedTasks: frozen ? ['schedules', 'due-work'] : ['schedules'],
      },
    },
    () => undefined,
  );
}

async function readLastLine(): Promise<string> {
  let last = '';
  const lines = createInterface({ input: process.stdin }).on('line', (line) => (last = line));
  // A killed CLI that had unread output resets the connection instead of closing it.
  await once(lines, 'close').catch(() => undefined);
  return last;
}

async function endProcess(target: number): Promise<void> {
  // To `kill`, 0 and -1 mean this process group and all processes.
  if (!Number.isInteger(target) || Math.abs(target) <= 1) return;
  const giveUpAtMs = performance.now() + GRACE_MS;
  let isRunning = signal(target, 'SIGTERM');
  while (isRunning && performance.now() < giveUpAtMs) {
    await setTimeout(POLL_MS);
    isRunning = signal(target, 0);
  }
  if (isRunning) signal(target, 'SIGKILL');
}

/** Sends a signal, and returns whether the target still existed. */
function signal(target: number, name: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(target, name);
  } catch {
    return false;
  }
}
