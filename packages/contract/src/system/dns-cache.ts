import type { LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';

/** Maximum number of cached host names. No cluster has this many nodes. */
const CACHE_SIZE_MAX = 256;

export type DnsResult = LookupAddress[] | Error;

type Callback = (found: DnsResult) => void;

interface DnsCacheOptions {
  /** How long a result is fresh. A stale result is still used while a new lookup runs. */
  readonly freshMs: number;
  /** Maximum number of callers that wait for one name. Further callers fail at once. */
  readonly waitingMax: number;
  /** Starts a lookup. A name never has two lookups at the same time. */
  readonly resolve: (name: string, done: Callback) => void;
  /** Schedules a callback that needs no lookup. */
  readonly defer: (callback: () => void) => void;
  readonly now: () => number;
}

/**
 * Shares one lookup among all callers of a name. A name keeps its last known addresses until a lookup returns others, so
 * a DNS outage does not cut off a cluster.
 */
export class DnsCache {
  readonly #options: DnsCacheOptions;
  readonly #cache = new Map<string, { addresses: LookupAddress[]; atMs: number }>();
  readonly #waiting = new Map<string, Callback[]>();

  constructor(options: DnsCacheOptions) {
    this.#options = options;
  }

  /** Returns a `lookup` function for `net.connect` and `http.request`. */
  toLookup(usesCache = true): LookupFunction {
    return (name, { family = 0, all = false }, callback) => {
      const onFound: Callback = (found) => {
        if (!Array.isArray(found)) return callback(found, '');
        const wanted = Number(String(family).replace('IPv', ''));
        const matching = found.filter((each) => wanted === 0 || each.family === wanted);
        const [first] = matching;
        if (first === undefined) return callback(lookupError(name, 'ENOTFOUND'), '');
        return all ? callback(null, matching) : callback(null, first.address, first.family);
      };
      this.find(name, onFound, usesCache);
    };
  }

  find(name: string, callback: Callback, usesCache = true): void {
    const { freshMs, waitingMax, resolve, defer, now } = this.#options;
    const cached = usesCache ? this.#cache.get(name) : undefined;
    const waiting = this.#waiting.get(name) ?? [];
    if (cached !== undefined) defer(() => callback(cached.addresses));
    else if (waiting.length < waitingMax) waiting.push(callback);
    else defer(() => callback(lookupError(name)));
    const isFresh = cached !== undefined && now() - cached.atMs < freshMs;
    if (isFresh || this.#waiting.has(name)) return;
    this.#waiting.set(name, waiting);
    resolve(name, (found) => {
      this.#waiting.delete(name);
      if (Array.isArray(found)) this.#keep(name, found);
      for (const each of waiting) each(found);
    });
  }

  #keep(name: string, addresses: LookupAddress[]): void {
    this.#cache.delete(name);
    this.#cache.set(name, { addresses, atMs: this.#options.now() });
    const [oldest = name] = this.#cache.keys();
    if (this.#cache.size > CACHE_SIZE_MAX) this.#cache.delete(oldest);
  }
}

/** Creates an error in the same format as `dns.lookup`. */
export function lookupError(name: string, code = 'EAI_AGAIN', errno?: number): Error {
  const text = `getaddrinfo ${code} ${name}`;
  return Object.assign(new Error(text), { errno, code, syscall: 'getaddrinfo', hostname: name });
}
