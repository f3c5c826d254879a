import { type LookupAddress, lookup as ask } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { performance, setImmediate } from '../platform/timers.ts';

/** How long a DNS result is fresh. A stale result is still used while a new lookup runs. */
const FRESH_MS = 5_000;

/** Maximum number of cached host names. No cluster has this many nodes. */
const CACHE_SIZE_MAX = 256;

interface CacheEntry {
  readonly addresses: LookupAddress[];
  readonly atMs: number;
}

type LookupCallback = (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void;

const cache = new Map<string, CacheEntry>();
const waitingFor = new Map<string, LookupCallback[]>();

/**
 * A caching replacement for `dns.lookup`. Lookups run on the process's shared thread pool, where a hung lookup ties up
 * a thread for a long time. All clients therefore share one lookup per name and use the last result until a new result
 * arrives.
 */
export const lookup: LookupFunction = (name, { family = 0, all = false }, callback) => {
  find(name, (error, addresses) => {
    const wanted = Number(String(family).replace('IPv', ''));
    const matching = addresses.filter((each) => wanted === 0 || each.family === wanted);
    const [first] = matching;
    if (error !== null) callback(error, '');
    else if (first === undefined)
      callback(new Error(`${name} has no address in the requested IP family`), '');
    else if (all) callback(null, matching);
    else callback(null, first.address, first.family);
  });
};

function find(name: string, waiting: LookupCallback): void {
  const found = cache.get(name);
  // got starts its connect timeout on the socket's `lookup` event. A microtask would emit the event before got listens.
  if (found !== undefined) setImmediate(() => waiting(null, found.addresses));
  if (found !== undefined && performance.now() - found.atMs < FRESH_MS) return;
  const others = waitingFor.get(name);
  if (found === undefined) others?.push(waiting);
  if (others !== undefined) return;
  waitingFor.set(name, found === undefined ? [waiting] : []);
  ask(name, { all: true }, (error, addresses) => {
    if (error === null) keep(name, addresses);
    const all = waitingFor.get(name) ?? [];
    waitingFor.delete(name);
    for (const each of all) each(error, error === null ? addresses : []);
  });
}

function keep(name: string, addresses: LookupAddress[]): void {
  cache.delete(name);
  cache.set(name, { addresses, atMs: performance.now() });
  const [oldest] = cache.keys();
  if (cache.size > CACHE_SIZE_MAX && oldest !== undefined) cache.delete(oldest);
}
