/** Spreads the seeds of a campaign across processes, and prints what they find. */
import { type ChildProcess, fork } from 'node:child_process';
import type { Task, TaskEvent } from './campaign.ts';
import { generateScenario, hasClusterFaults } from './scenario.ts';

interface Campaign {
  /** The seed of the first scenario. The others follow it. */
  readonly seed: number;
  readonly extraSeeds: readonly number[];
  /** How many handlers run in scenarios with random faults. */
  readonly handlers: number;
  /** How many further handlers are interrupted at each of their points in turn. */
  readonly swept: number;
  /** How many failures are shrunk and shown in full. */
  readonly shrunk: number;
  readonly processes: number;
  /** Whether only the scenarios run in which a handler can differ from its recorded steps. */
  readonly isChangedOnly: boolean;
  /** Whether only the scenarios run that have faults of the cluster. */
  readonly isClusterOnly: boolean;
  readonly showsHashes: boolean;
}

const PROGRESS_MS = 30_000;

/** A last resort for a loop in which no simulated time passes. It also allows for shrinking on a busy machine. */
const SILENCE_MS_MAX = 600_000;

const print = (line: string): void => void process.stdout.write(`${line}\n`);

/** Yields each seed with its number of handlers. The seeds do not depend on the number of processes. */
function* listSeeds(campaign: Campaign): Generator<Omit<Task, 'shrinks'> & { handlers: number }> {
  let { seed } = campaign;
  for (let total = 0; total < campaign.handlers; seed++) {
    const { programs, change, isSlow } = generateScenario(seed);
    if (campaign.isChangedOnly && change === undefined && !isSlow) continue;
    if (campaign.isClusterOnly && !hasClusterFaults(seed)) continue;
    const handlers = programs.length;
    total += handlers;
    yield { seed, isSwept: false, handlers };
  }
  for (let count = 0; count < campaign.swept; count++, seed++)
    yield { seed, isSwept: true, handlers: 1 };
  for (const extra of campaign.extraSeeds)
    yield { seed: extra, isSwept: false, handlers: generateScenario(extra).programs.length };
}

/** Returns whether no handler broke a rule. */
export async function runCampaign(campaign: Campaign): Promise<boolean> {
  const counts = { handlers: 0, simulations: 0, faults: 0, runs: 0, failures: 0 };
  const describeCounts = (): string => {
    const parts = Object.entries(counts).map(([name, count]) => `${name}: ${count}`);
    return `${parts.join(', ')}, seconds: ${Math.round(process.uptime())}`;
  };
  const tallies = new Map<string, number>();
  let explained = 0;
  const onEvent = (seed: number, event: TaskEvent): void => {
    if (event.kind === 'simulation') {
      counts.simulations++;
      counts.faults += event.faults;
      counts.runs += event.runs;
      for (const [name, count] of Object.entries(event.tallies)) {
        tallies.set(name, (tallies.get(name) ?? 0) + count);
        if (/^(?:take|die) /.test(name)) print(`Seed ${seed} has jobs that ${name}.`);
      }
      if (campaign.showsHashes) print(`Trace of seed ${seed}: ${event.traceHash}`);
    } else if (event.kind === 'failure') {
      counts.failures++;
      print(event.text);
    } else if (event.kind === 'explanation') {
      explained++;
      print(`\n${event.text}\n`);
    }
  };
  const seeds = listSeeds(campaign);
  const work = async (): Promise<void> => {
    let child: ChildProcess | undefined;
    for (const { seed, isSwept, handlers } of seeds) {
      if (child?.connected !== true) child = startChild();
      const task = { seed, isSwept, shrinks: explained < campaign.shrunk };
      await delegate(child, task, (event) => onEvent(seed, event));
      counts.handlers += handlers;
    }
    if (child?.connected === true) child.disconnect();
  };
  print(`The campaign starts at seed ${campaign.seed}.`);
  const progress = setInterval(() => print(`So far, ${describeCounts()}`), PROGRESS_MS);
  await Promise.all(Array.from({ length: campaign.processes }, work));
  clearInterval(progress);
  for (const name of [...tallies.keys()].toSorted())
    print(`Jobs that ${name}: ${tallies.get(name)}`);
  print(`In total, ${describeCounts()}`);
  return counts.failures === 0;
}

/** Starts another copy of this program. Nearly all its objects die young, so a larger young generation saves time. */
const startChild = (): ChildProcess =>
  fork(process.argv[1] ?? '', ['serve'], {
    execArgv: ['--max-semi-space-size=64', ...process.execArgv],
  });

/** Runs a task in a child process. The death of that process counts as a failure of the task. */
function delegate(
  child: ChildProcess,
  task: Task,
  onEvent: (event: TaskEvent) => void,
): Promise<void> {
  return new Promise((resolve) => {
    const watchdog = setTimeout(() => child.kill('SIGKILL'), SILENCE_MS_MAX);
    const end = (): void => {
      clearTimeout(watchdog);
      child.off('message', onMessage).off('close', onClose);
      resolve();
    };
    const onMessage = (event: TaskEvent): void => {
      watchdog.refresh();
      if (event.kind === 'end') end();
      else onEvent(event);
    };
    const onClose = (code: number | null, signal: string | null): void => {
      const text = `Seed ${task.seed}: The simulation's process ended with ${signal ?? `code ${code}`}.`;
      onEvent({ kind: 'failure', text });
      end();
    };
    child.on('message', onMessage).on('close', onClose).send(task);
  });
}
