// Runs in the caller's thread, where timers may be fake. This file therefore uses no timers and reads no clocks.
import { MessageChannel, type MessagePort, type Worker } from 'node:worker_threads';
import { LocalClients } from './local-clients.ts';
import {
  type Assignment,
  type ClientQuery,
  EmbeddedError,
  type FromNode,
  type NodeOptions,
  type Problem,
  type Request,
  type ToNode,
} from './protocol.ts';
import { describeUnsupportedArchitecture, findUnsupportedRuntime } from './runtime.ts';
import { keepThread, takeThread } from './spare-thread.ts';

const CLOSED: Problem = { code: 'closed', message: 'The embedded queue is closed.' };

type Outcome = { readonly value: number } | { readonly problem: Problem };

/** Controls the worker thread in which the node runs. */
export class NodeThread {
  readonly #worker: Worker;
  readonly #port: MessagePort;
  readonly #clients = new LocalClients();
  readonly #pending = new Map<number, (outcome: Outcome) => void>();
  #lastId = 0;
  #isInMemory = false;
  /** Why the node has stopped, if it has. */
  #ended: Problem | undefined;
  #closing: Promise<void> | undefined;
  #onError: ((error: Error) => void) | undefined;
  readonly #onCrash = (cause: Error): void => this.#fail(unexpected(String(cause), cause));
  readonly #onExit = (code: number): void =>
    this.#fail(unexpected(`Its thread exited with code ${code}`));

  constructor() {
    requireNodeJs();
    this.#worker = takeThread().on('error', this.#onCrash).on('exit', this.#onExit);
    const { port1, port2 } = new MessageChannel();
    this.#port = port1.on('message', (message: FromNode) => this.#receive(message));
    const assignment: Assignment = { port: port2, environment: { ...process.env } };
    this.#worker.postMessage(assignment, [port2]);
  }

  /** Starts the node and returns its URL. If the start fails, the thread has ended by the time this method rejects. */
  async start(
    options: NodeOptions,
    onError: ((error: Error) => void) | undefined,
  ): Promise<string> {
    try {
      if (options.dataDir !== undefined) require64Bits();
      const port = await this.request({ kind: 'start', options });
      this.#onError = onError;
      this.#isInMemory = options.dataDir === undefined;
      const url = `http://127.0.0.1:${port}`;
      this.#clients.open(url);
      return url;
    } catch (error) {
      this.#end(CLOSED);
      await this.#worker.terminate();
      throw error;
    }
  }

  async request(request: Request): Promise<number> {
    if (this.#ended !== undefined) throw new EmbeddedError(this.#ended);
    const id = ++this.#lastId;
    this.#send({ kind: 'request', id, request });
    const outcome = await new Promise<Outcome>((resolve) => this.#pending.set(id, resolve));
    // Create the error here, so that it belongs to the caller's realm and its stack trace leads to the caller.
    if ('problem' in outcome) throw new EmbeddedError(outcome.problem);
    return outcome.value;
  }

  /** Stops the node and gives up its thread. Rejects if the node has failed. */
  async close(): Promise<void> {
    this.#closing ??= this.#close();
    await this.#closing;
  }

  async #close(): Promise<void> {
    let isReusable = false;
    try {
      await this.request({ kind: 'close' });
      // Only the end of a thread releases everything that it holds in a data directory.
      isReusable = this.#isInMemory && this.#ended === undefined;
    } finally {
      this.#end(CLOSED);
      if (isReusable)
        await keepThread(this.#worker.off('error', this.#onCrash).off('exit', this.#onExit));
      else await this.#worker.terminate();
    }
  }

  #send(message: ToNode): void {
    this.#port.postMessage(message, []);
  }

  #receive(message: FromNode): void {
    if (message.kind === 'ping') return void this.#pong(message.id, message.query);
    if (message.kind === 'failed') return this.#fail(message.problem);
    this.#pending.get(message.id)?.(message);
    this.#pending.delete(message.id);
  }

  async #pong(id: number, query: ClientQuery): Promise<void> {
    this.#send({ kind: 'pong', id, activities: await this.#clients.respond(query) });
  }

  #fail(problem: Problem): void {
    if (this.#ended !== undefined) return;
    this.#end(problem);
    void this.#worker.terminate();
    this.#onError?.(new EmbeddedError(problem));
  }

  #end(problem: Problem): void {
    this.#ended ??= problem;
    this.#port.close();
    this.#clients.close();
    for (const settle of this.#pending.values()) settle({ problem });
    this.#pending.clear();
  }
}

function unexpected(reason: string, cause?: unknown): Problem {
  const message = `The embedded queue stopped unexpectedly. ${reason.replace(/\.$/, '')}.`;
  return { code: 'failed', message, cause };
}

function requireNodeJs(): void {
  const runtime = findUnsupportedRuntime();
  if (runtime === undefined) return;
  const message = `The embedded queue does not run on ${runtime}. Run this program with Node.js, or start a server on Node.js with "rrmq dev" and connect to it with the SDK.`;
  throw new EmbeddedError({ code: 'failed', message });
}

function require64Bits(): void {
  const message = describeUnsupportedArchitecture();
  if (message !== undefined) throw new EmbeddedError({ code: 'failed', message });
}
