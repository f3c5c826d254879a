import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { MIB, sum } from '../figures.ts';
import { stopwatch } from '../waiting.ts';

/** What a process has used, and what it holds. All is `NaN` when it is gone or the system has no `/proc`. */
export interface Usage {
  /** User and system time of all its threads. */
  readonly cpuMs: number;
  readonly residentBytes: number;
  /** The resident memory that is its own: heap and stacks, no mapped files. */
  readonly anonymousBytes: number;
  /** Pages that it made dirty, without those that it then truncated. */
  readonly diskWriteBytes: number;
  /** System calls that wrote, to sockets and files alike. */
  readonly writeCalls: number;
}

/** What the machine did in a stretch of time. Percents are of one core. */
export interface Reading {
  readonly processes: readonly (Usage & { readonly cpuPercent: number })[];
  readonly loaderCpuPercent: number;
  /** Everything that is no part of the run. */
  readonly othersCpuPercent: number;
}

/** Length of a clock tick in `/proc`: USER_HZ is 100 on every Linux that Node.js runs on. */
const MS_PER_CLOCK_TICK = 10;

/** A dozen idle servers and a kernel take less of one core. */
const QUIET_PERCENT = 25;

/** Starts to watch servers and the process that loads them: the function tells what they have used since. */
export function watchUsage(pids: readonly number[], loaderPid = process.pid): () => Reading {
  const before = [...new Set([...pids, loaderPid, process.pid])].map((pid) => ({
    pid,
    ...readUsage(pid),
  }));
  const busyBeforeMs = parseBusyMs(readProc('stat'));
  const elapsedMs = stopwatch();
  return () => {
    const onePercentMs = elapsedMs() / 100;
    const busyMs = parseBusyMs(readProc('stat')) - busyBeforeMs;
    const used = before.map((earlier) => {
      const now = readUsage(earlier.pid);
      const cpuMs = now.cpuMs - earlier.cpuMs;
      const diskWriteBytes = now.diskWriteBytes - earlier.diskWriteBytes;
      const writeCalls = now.writeCalls - earlier.writeCalls;
      return { ...now, cpuMs, cpuPercent: cpuMs / onePercentMs, diskWriteBytes, writeCalls };
    });
    return {
      processes: used.slice(0, pids.length),
      loaderCpuPercent: used[pids.length]?.cpuPercent ?? NaN,
      othersCpuPercent: Math.max(0, busyMs - sum(used.map(({ cpuMs }) => cpuMs))) / onePercentMs,
    };
  };
}

/** Waits until the machine has nothing to do, or for `msMax`. Without `/proc` it counts as quiet. */
export async function untilQuiet(msMax: number): Promise<void> {
  const elapsedMs = stopwatch();
  for (let isBusy = true; isBusy && elapsedMs() < msMax;) {
    const read = watchUsage([]);
    await delay(400);
    isBusy = read().othersCpuPercent >= QUIET_PERCENT;
  }
}

/** A process's usage since its start. */
export function readUsage(pid: number): Usage {
  const [status, io] = [readProc(`${pid}/status`), readProc(`${pid}/io`)];
  return {
    cpuMs: parseCpuMs(readProc(`${pid}/stat`)),
    residentBytes: parseField(status, 'VmRSS') * 1024,
    anonymousBytes: parseField(status, 'RssAnon') * 1024,
    diskWriteBytes: parseField(io, 'write_bytes') - parseField(io, 'cancelled_write_bytes'),
    writeCalls: parseField(io, 'syscw'),
  };
}

export const ownMib = (usage: Usage): number => usage.anonymousBytes / MIB;
export const mappedMib = (usage: Usage): number => usage.residentBytes / MIB - ownMib(usage);

function readProc(file: string): string {
  try {
    return readFileSync(`/proc/${file}`, 'utf8');
  } catch {
    return '';
  }
}

/** Utime and stime are the 14th and 15th field of `/proc/<pid>/stat`; the 2nd, the name, may hold spaces. */
export function parseCpuMs(stat: string): number {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) * MS_PER_CLOCK_TICK;
}

/** The number after `<name>:` at the start of a line. */
export function parseField(text: string, name: string): number {
  return Number(new RegExp(String.raw`^${name}:\s+(\d+)`, 'm').exec(text)?.[1]);
}

/** The first line of `/proc/stat`: user, nice, system, idle, iowait, irq, softirq, steal. */
export function parseBusyMs(stat: string): number {
  const fields = stat.slice(0, stat.indexOf('\n')).trim().split(/\s+/).slice(1).map(Number);
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0, steal = 0] = fields;
  return (user + nice + system + irq + softirq + steal) * MS_PER_CLOCK_TICK;
}
