import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { MIB, sum } from '../figures.ts';
import { stopwatch } from '../waiting.ts';

/** Resource usage of a process. Every field is `NaN` if the process has exited or the system has no `/proc`. */
export interface Usage {
  /** User and system CPU time across all threads. */
  readonly cpuMs: number;
  /** The main thread's part of `cpuMs`. */
  readonly mainCpuMs: number;
  readonly residentBytes: number;
  /** Private resident memory, such as the heap and stacks. Excludes mapped files. */
  readonly anonymousBytes: number;
}

/** Resource usage during an interval. Percentages are relative to one core. */
export interface UsageReport {
  readonly processes: readonly (Usage & { readonly cpuPercent: number })[];
  readonly loaderCpuPercent: number;
  /** CPU usage of everything other than the measured servers, the load generator and this process. */
  readonly othersCpuPercent: number;
}

/** Length of a clock tick in `/proc`. `USER_HZ` is 100 on every Linux platform that Node.js supports. */
const MS_PER_CLOCK_TICK = 10;

/** Positions of `utime` and `cutime` in `/proc/<pid>/stat`, starting at 1. */
const OWN_FIELD = 14;
const EXITED_CHILDREN_FIELD = 16;

/** CPU usage below which the machine counts as idle. A dozen idle servers and the kernel together use less than this. */
const QUIET_PERCENT = 25;

/** Starts measuring the servers and the load generator. Returns a function that reports their usage since this call. */
export function watchUsage(pids: readonly number[], loaderPid = process.pid): () => UsageReport {
  const read = (pid: number) =>
    pids.includes(pid) && pid !== process.pid ? readFamilyUsage(pid) : readUsage(pid);
  const before = [...new Set([...pids, loaderPid, process.pid])].map((pid) => ({
    pid,
    ...read(pid),
  }));
  const busyBeforeMs = parseBusyMs(readProc('stat'));
  const elapsedMs = stopwatch();
  return () => {
    const onePercentMs = elapsedMs() / 100;
    const busyMs = parseBusyMs(readProc('stat')) - busyBeforeMs;
    const used = before.map((earlier) => {
      const now = read(earlier.pid);
      const cpuMs = now.cpuMs - earlier.cpuMs;
      const mainCpuMs = now.mainCpuMs - earlier.mainCpuMs;
      const cpuPercent = cpuMs / onePercentMs;
      return { ...now, cpuMs, mainCpuMs, cpuPercent };
    });
    return {
      processes: used.slice(0, pids.length),
      loaderCpuPercent: used[pids.length]?.cpuPercent ?? NaN,
      othersCpuPercent: Math.max(0, busyMs - sum(used.map(({ cpuMs }) => cpuMs))) / onePercentMs,
    };
  };
}

/** Waits up to `msMax` for the machine to become idle. A system without `/proc` always counts as idle. */
export async function untilQuiet(msMax: number): Promise<void> {
  const elapsedMs = stopwatch();
  for (let isBusy = true; isBusy && elapsedMs() < msMax;) {
    const read = watchUsage([]);
    await delay(400);
    isBusy = read().othersCpuPercent >= QUIET_PERCENT;
  }
}

/** Returns a process's resource usage since it started. */
export function readUsage(pid: number): Usage {
  const status = readProc(`${pid}/status`);
  return {
    cpuMs: parseCpuMs(readProc(`${pid}/stat`)),
    mainCpuMs: parseCpuMs(readProc(`${pid}/task/${pid}/stat`)),
    residentBytes: parseField(status, 'VmRSS') * 1024,
    anonymousBytes: parseField(status, 'RssAnon') * 1024,
  };
}

/** Number of times to read a process family while its members keep changing. */
const FAMILY_READS_MAX = 10;

/** Returns the usage of a process and its present and past children. Redis rewrites its log in a child. */
export function readFamilyUsage(pid: number): Usage {
  const listChildren = () => readProc(`${pid}/task/${pid}/children`);
  for (let reads = 1; ; reads++) {
    const children = listChildren();
    const family = [pid, ...(children.match(/\d+/g) ?? []).map(Number)].map(readUsage);
    const exitedCpuMs = parseCpuMs(readProc(`${pid}/stat`), EXITED_CHILDREN_FIELD);
    // A child that exits during the reads could be counted twice or not at all.
    if (children !== listChildren() && reads < FAMILY_READS_MAX) continue;
    // A child that has just exited reports no memory usage.
    const total = (name: keyof Usage) =>
      sum(family.map((usage, index) => (index > 0 ? usage[name] || 0 : usage[name])));
    return {
      cpuMs: total('cpuMs') + exitedCpuMs,
      mainCpuMs: total('mainCpuMs') + exitedCpuMs,
      residentBytes: total('residentBytes'),
      anonymousBytes: total('anonymousBytes'),
    };
  }
}

export const privateMib = (usage: Usage): number => usage.anonymousBytes / MIB;
export const mappedMib = (usage: Usage): number => usage.residentBytes / MIB - privateMib(usage);

function readProc(file: string): string {
  try {
    return readFileSync(`/proc/${file}`, 'utf8');
  } catch {
    return '';
  }
}

/** Sums the user time in `field` of `/proc/<pid>/stat` and the system time after it. Field 2, the name, may contain spaces. */
function parseCpuMs(stat: string, field = OWN_FIELD): number {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[field - 3]) + Number(fields[field - 2])) * MS_PER_CLOCK_TICK;
}

/** Parses the number that follows `<name>:` at the start of a line. */
function parseField(text: string, name: string): number {
  return Number(new RegExp(String.raw`^${name}:\s+(\d+)`, 'm').exec(text)?.[1]);
}

/**
 * Sums the busy time in the first line of `/proc/stat`, whose fields are user, nice, system, idle, iowait, irq, softirq
 * and steal.
 */
function parseBusyMs(stat: string): number {
  const fields = stat.slice(0, stat.indexOf('\n')).trim().split(/\s+/).slice(1).map(Number);
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0, steal = 0] = fields;
  return (user + nice + system + irq + softirq + steal) * MS_PER_CLOCK_TICK;
}
