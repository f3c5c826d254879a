import { Worker } from 'node:worker_threads';
import { TOKEN_LENGTH } from '@rrmq/contract';
import type { RunPosition } from '../messages/bodies-apart.ts';

/** Special values in `parts`: a free index, or a delivery with its own token. Others are positions in a run, from 0. */
const LeaseSlot = { free: -2, alone: -1 } as const;

/** The memory of a `SharedLeaseTable`, for another thread. */
interface SharedLeaseMemory {
  /** Changes as long as the thread of the handlers does not stand still. */
  readonly beats: Int32Array;
  readonly parts: Int32Array;
  /** `TOKEN_LENGTH` characters for each index. */
  readonly tokens: Uint8Array;
}

/**
 * Which deliveries are handled now, in memory that another thread can read while a handler holds this one. Each message is
 * written here: that takes a few numbers, and text only when it belongs to another run than the one before.
 */
export class SharedLeaseTable {
  readonly shared: SharedLeaseMemory;
  /** The last text that was written, and its bytes: neighbours usually have the same. */
  #text = '';
  #bytes = Buffer.alloc(0);
  readonly #free: number[];
  /** Whose token stands there. */
  readonly #written: (string | undefined)[];

  /** Messages beyond `size` are not on it. */
  constructor(size: number) {
    this.shared = {
      beats: new Int32Array(new SharedArrayBuffer(4)),
      parts: new Int32Array(new SharedArrayBuffer(4 * size)).fill(LeaseSlot.free),
      tokens: new Uint8Array(new SharedArrayBuffer(size * TOKEN_LENGTH)),
    };
    this.#written = Array.from({ length: size });
    this.#free = Array.from({ length: size }, (_, index) => size - 1 - index);
  }

  beat(): void {
    Atomics.add(this.shared.beats, 0, 1);
  }

  /** Returns its index; -1 when there is none left. */
  add(token: string, at: RunPosition | undefined): number {
    this.beat();
    const index = this.#free.pop() ?? -1;
    if (index < 0) return index;
    const text = at?.run ?? token;
    if (this.#written[index] !== text) {
      this.#written[index] = text;
      if (this.#text !== text) {
        this.#text = text;
        this.#bytes = Buffer.from(text.slice(0, TOKEN_LENGTH), 'latin1');
      }
      this.shared.tokens.set(this.#bytes, index * TOKEN_LENGTH);
    }
    this.shared.parts[index] = at?.position ?? LeaseSlot.alone;
    return index;
  }

  remove(index: number): void {
    if (index < 0) return;
    this.shared.parts[index] = LeaseSlot.free;
    this.#free.push(index);
  }
}

/** The leases of one consumer, and how they are extended. */
interface WatchedLeases extends SharedLeaseMemory {
  /** Where leases of its topic are extended; percent-encoded. */
  readonly path: string;
  readonly leaseMs: number;
  readonly extendForMs: number;
}

interface LeaseThreadOptions {
  /** The nodes that are known, the leader first. Any of them has leases extended by the leader. */
  readonly nodes: () => readonly string[];
  readonly headers: Readonly<Record<string, string>>;
  /** By URL: the `Authorization` that a proxy there asks for. */
  readonly logins: ReadonlyMap<string, string>;
  /** PEM. */
  readonly ca: string | undefined;
}

/** What the thread begins with. */
interface ThreadData extends Pick<LeaseThreadOptions, 'headers' | 'logins' | 'ca'> {
  readonly tokenLength: number;
  readonly part: typeof LeaseSlot;
}

/** What the thread is told. */
type ThreadMessage =
  | { readonly kind: 'nodes'; readonly nodes: readonly string[] }
  | { readonly kind: 'watch'; readonly id: number; readonly leases: WatchedLeases }
  | { readonly kind: 'forget'; readonly id: number };

/**
 * A thread that extends the leases of messages that are handled while their handler computes, and lets nothing else run.
 * It begins with the first message. Where no thread may be started, handlers must give way in time.
 */
export class LeaseThread {
  readonly #options: LeaseThreadOptions;
  /** Resolves when it runs, or never will. */
  #begun = Promise.resolve();
  #worker: Worker | undefined;
  #isOver = false;
  #nodes = '';
  #lastId = 0;
  #watched = 0;

  constructor(options: LeaseThreadOptions) {
    this.#options = options;
  }

  /** Resolves when the thread runs, or never will: for leases that may be over before that on a busy machine. */
  get begun(): Promise<void> {
    return this.#begun;
  }

  /** Extends these leases while their handler computes. Returns how to end that. */
  watch(leases: WatchedLeases): () => void {
    this.#start();
    const id = ++this.#lastId;
    this.#watched++;
    this.#tell({ kind: 'watch', id, leases });
    this.learn();
    return () => {
      this.#watched--;
      this.#tell({ kind: 'forget', id });
      this.#maybeEnd();
    };
  }

  /** To be called now and then: other nodes may be known. */
  learn(): void {
    const nodes = this.#options.nodes();
    const text = nodes.join();
    if (text === this.#nodes || this.#worker === undefined) return;
    this.#nodes = text;
    this.#tell({ kind: 'nodes', nodes });
  }

  /** Ends it as soon as nothing is watched. */
  stop(): void {
    this.#isOver = true;
    this.#maybeEnd();
  }

  #maybeEnd(): void {
    if (!this.#isOver || this.#watched > 0) return;
    void this.#worker?.terminate();
    this.#worker = undefined;
  }

  #start(): void {
    if (this.#worker !== undefined || this.#isOver) return;
    const { headers, logins, ca } = this.#options;
    try {
      // As text it is there in whatever the application is bundled into.
      const code = `(${keepLeases.toString()})();`;
      const workerData: ThreadData = {
        headers,
        logins,
        ca,
        tokenLength: TOKEN_LENGTH,
        part: LeaseSlot,
      };
      this.#worker = new Worker(code, { eval: true, execArgv: [], workerData });
    } catch {
      this.#isOver = true;
      return;
    }
    const worker = this.#worker;
    this.#begun = new Promise((resolve) => {
      worker.on('online', () => {
        // The process need not go on for its sake.
        worker.unref();
        resolve();
      });
      worker.on('exit', () => resolve());
    });
    worker.on('error', () => {
      this.#isOver = true;
      this.#worker = undefined;
    });
  }

  #tell(message: ThreadMessage): void {
    this.#worker?.postMessage(message);
  }
}

/**
 * What runs on the thread. It is made text of, so that nothing around it is there: only Node's own modules. Its functions are
 * methods, as bundlers wrap others into something of their own.
 */
function keepLeases(): void {
  const threads = process.getBuiltinModule('node:worker_threads');
  const { headers, logins, ca, tokenLength, part: kind } = threads.workerData as ThreadData;
  const watched = new Map<number, NodeJS.Timeout>();
  const [answerMs, tokensMax, shortMs] = [1500, 1000, 5000];
  const keeper = {
    nodes: [] as readonly string[],
    hasShort: false,

    /** Resolves whether the node has done it; without a body it is only looked at. */
    ask(url: string, path: string, body?: string): Promise<boolean> {
      return new Promise((resolve) => {
        const method = body === undefined ? 'GET' : 'POST';
        const prefix = new URL(url).pathname.replace(/\/$/, '');
        const login = logins.has(url) ? { authorization: logins.get(url) } : {};
        const signal = AbortSignal.timeout(answerMs);
        const options = { method, path: prefix + path, headers: { ...headers, ...login }, signal };
        // Loaded when first needed, which is hardly ever.
        const request = url.startsWith('https:')
          ? process.getBuiltinModule('node:https').request(url, { ...options, ca })
          : process.getBuiltinModule('node:http').request(url, options);
        request.on('error', () => resolve(false));
        request.on('response', (response) => {
          response.on('error', () => resolve(false));
          response.on('end', () => resolve(response.statusCode === 200)).resume();
        });
        request.end(body);
      });
    },

    tokensOf({ parts, tokens }: SharedLeaseMemory): string[] {
      const found: string[] = [];
      for (const [index, part] of parts.entries()) {
        if (part === kind.free) continue;
        const bytes = tokens.slice(index * tokenLength, (index + 1) * tokenLength);
        const text = Buffer.from(bytes).toString('latin1');
        found.push(part === kind.alone ? text : `${text}.${part}`);
      }
      return found;
    },

    async extend(leases: WatchedLeases): Promise<void> {
      const { path, leaseMs } = leases;
      const tokens = keeper.tokensOf(leases);
      for (let first = 0; first < tokens.length; first += tokensMax) {
        const body = JSON.stringify({ tokens: tokens.slice(first, first + tokensMax), leaseMs });
        for (const url of keeper.nodes) if (await keeper.ask(url, path, body)) break;
      }
    },

    watch(leases: WatchedLeases): NodeJS.Timeout {
      const { beats, leaseMs, extendForMs } = leases;
      keeper.hasShort ||= leaseMs < shortMs;
      let [beat, stillSinceMs, extendedMs, isAsking] = [0, performance.now(), -Infinity, false];
      return setInterval(() => {
        const now = performance.now();
        const last = Atomics.load(beats, 0);
        if (last !== beat) [beat, stillSinceMs] = [last, now];
        const stillMs = now - stillSinceMs;
        if (stillMs < leaseMs * 0.3 || stillMs > extendForMs) return;
        if (isAsking || now - extendedMs < leaseMs * 0.3) return;
        [isAsking, extendedMs] = [true, now];
        void keeper.extend(leases).finally(() => (isAsking = false));
      }, leaseMs / 10);
    },
  };

  threads.parentPort?.on('message', (message: ThreadMessage) => {
    if (message.kind === 'nodes') {
      const [first] = message.nodes;
      // With short leases the first call is urgent: what it takes longer than others is over before.
      const isFirst = keeper.nodes.length === 0 && first !== undefined;
      if (isFirst && keeper.hasShort) void keeper.ask(first, '/status');
      keeper.nodes = message.nodes;
    } else if (message.kind === 'watch') watched.set(message.id, keeper.watch(message.leases));
    else clearInterval(watched.get(message.id));
  });
}
