import { lookup as ask } from 'node:dns';
import { DnsCache } from '@rrmq/contract/system';
import { performance, setImmediate } from '../platform/timers.ts';

/**
 * A caching replacement for `dns.lookup`. Lookups run on the process's shared thread pool, where a hung lookup ties up
 * a thread for a long time. All clients therefore share one cache.
 */
export const lookup = new DnsCache({
  freshMs: 5_000,
  waitingMax: Infinity,
  resolve: (name, done) => ask(name, { all: true }, (error, addresses) => done(error ?? addresses)),
  // got starts its connect timeout on the socket's `lookup` event. A microtask would emit the event before got listens.
  defer: (callback) => setImmediate(callback),
  now: () => performance.now(),
}).toLookup();
