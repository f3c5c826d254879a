// Turns a script into a log, whose outcome comes from the earliest release that supports the log's cluster version.
import assert from 'node:assert/strict';
import { FEATURES } from '@rrmq/contract/features';
import { type Command, type QueueResult, VERSION_MAX, encodeCommand } from '@rrmq/queue';
import type { ClockStep } from '@rrmq/raft';
import { INITIAL_BUDGET } from '../../../src/limits.ts';
import type { RecordedEntry } from '../../checks/recorded-logs.ts';
import { chunksOf, openMachine, restoreOf, runBytes } from '../commands.ts';
import { MachineTarget } from '../machine-target.ts';
import { type QueueBuild, ROOT, buildQueue } from '../replays/queue-build.ts';
import { Script } from '../script.ts';
import { type ScriptedLog, computeOutcome } from '../scripted-logs.ts';

/** The released commits, oldest first, with the newest cluster version that each supports. */
const RELEASES: readonly { readonly commit: string; readonly version: number }[] = [
  { commit: '2769256', version: 3 },
  { commit: 'bef936b2', version: 5 },
  { commit: '1c222295', version: 10 },
  { commit: '6a8e3122', version: 12 },
  { commit: '94a51927', version: 16 },
  { commit: '72be65ad', version: 19 },
  { commit: '419c688c', version: 21 },
  { commit: '75e43d2f', version: 23 },
  { commit: 'ed605ca7', version: 24 },
  { commit: '25876392', version: 25 },
  { commit: '7361d766', version: 26 },
  { commit: 'c2fc9cb1e', version: 27 },
  { commit: 'fd569d4aa', version: 28 },
];

/** The working tree defines the newest version until a release has it. */
const UNRELEASED = 'unreleased';

export interface RuleScript {
  /** Names the log and its file. It must not end with a number, because that marks a random log. */
  readonly name: string;
  readonly version: number;
  /** Sends the requests. The script starts without topics. */
  readonly play: (script: LogScript) => void | Promise<void>;
}

class LoggingTarget extends MachineTarget {
  readonly entries: RecordedEntry[] = [];

  override run(command: Command, at: number): QueueResult {
    this.entries.push([at, encodeCommand(command).toString('base64')]);
    return super.run(command, at);
  }

  override termStart(at: number, gapMs: number): void {
    this.entries.push([at, gapMs]);
    super.termStart(at, gapMs);
  }

  override clocksSet(at: number, step: ClockStep): void {
    this.entries.push([at, step]);
    super.clocksSet(at, step);
  }
}

export class LogScript extends Script {
  readonly target: LoggingTarget;

  private constructor(target: LoggingTarget) {
    super(target);
    this.target = target;
  }

  static async start(version: number): Promise<LogScript> {
    const script = new LogScript(new LoggingTarget(await openMachine()));
    if (version >= FEATURES.recordedVersion) script.run({ kind: 'raise-version', version });
    return script;
  }

  /** Appends bytes that need not be a valid command. */
  runBytes(bytes: Buffer): void {
    this.target.entries.push([this.at, bytes.toString('base64')]);
    runBytes(this.target.machine, bytes, this.at);
  }

  /** Lowers the budget of each later entry, so that a few small messages exhaust it. */
  limitBudget(limits: Partial<typeof INITIAL_BUDGET>): void {
    this.run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, ...limits } });
  }

  /** Restores a backup of another script's cluster. */
  async restoreFrom({ target: { machine } }: LogScript, isPaused = false): Promise<void> {
    await machine.flush();
    for (const command of restoreOf(await chunksOf(machine), isPaused)) this.run(command);
  }
}

const builds = new Map<string, QueueBuild>();

export async function recordScript({ name, version, play }: RuleScript): Promise<ScriptedLog> {
  const script = await LogScript.start(version);
  await play(script);
  const { entries, machine } = script.target;
  const needed = Math.max(version, machine.version);
  const release = RELEASES.find((each) => each.version >= needed)?.commit ?? UNRELEASED;
  const isKnown = release !== UNRELEASED || needed === VERSION_MAX;
  assert(isKnown, `Add the first release of version ${needed} to RELEASES.`);
  const build = builds.get(release) ?? (await buildQueue(release === UNRELEASED ? ROOT : release));
  builds.set(release, build);
  return { name, version, release, ...(await computeOutcome(build, entries)), entries };
}
