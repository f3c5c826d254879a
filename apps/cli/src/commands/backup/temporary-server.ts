import { setMaxListeners } from 'node:events';
import { type Restored, type RrmqClient, RrmqError, connect } from '@rrmq/client';
import { Failure } from '../../failure.ts';
import { describeError } from '../../hints.ts';
import { type Io, pause } from '../../io.ts';
import { EXACT_BODIES } from '../../message-content.ts';
import { asSentence } from '../../terminal/text.ts';
import type { ChosenBackup } from './choice.ts';
import { interrupted, invalidBackup, readBackup } from './reading.ts';
import {
  SPARED_BYTES,
  type ScratchDirectory,
  createScratchDirectories,
  describeShortage,
  describeUnwritable,
  isShortOfSpace,
} from './scratch-directories.ts';
import { type ScratchExit, ScratchProcess } from './scratch-process.ts';

/** The server is on this machine, so only a stalled machine can keep it from responding. */
const TIMEOUT_MS = 60_000;

/** A request can fail a moment before the exit of the server, which explains more, is reported. */
const EXIT_WAIT_MS = 1000;

interface ServerOptions {
  /** Keeps every job as it is in the backup, even if its lease or its TTL has ended since. */
  readonly isFrozen: boolean;
}

interface Address {
  readonly url: string;
  readonly token: string;
}

class ShortOfSpace extends Failure {
  constructor(directory: ScratchDirectory) {
    const what = `The backup cannot be restored, because ${describeShortage(directory)}`;
    super(what, 'Set TMPDIR to a directory on another disk.');
  }
}

/** A server on a loopback port that has restored a backup, with receiving paused. */
export class TemporaryServer implements AsyncDisposable {
  readonly url: string;
  readonly token: string;
  readonly client: RrmqClient;
  /** Aborted when the program is asked to stop, or when the server has ended. */
  readonly signal: AbortSignal;
  readonly #process: ScratchProcess;
  #exit: ScratchExit | undefined;

  private constructor(io: Io, scratch: ScratchProcess, { url, token }: Address) {
    this.url = url;
    this.token = token;
    this.#process = scratch;
    this.client = connect(url, { ...EXACT_BODIES, token, proxy: false, timeoutMs: TIMEOUT_MS });
    const ended = new AbortController();
    this.signal = AbortSignal.any([io.stop, ended.signal]);
    setMaxListeners(0, this.signal); // Every request in flight adds a listener.
    void scratch.ended.then((exit) => {
      this.#exit = exit;
      return ended.abort();
    });
  }

  static async restore(
    io: Io,
    backup: ChosenBackup,
    options: ServerOptions,
  ): Promise<{ server: TemporaryServer; restored: Restored }> {
    let failure = new Failure(describeUnwritable(), 'Set TMPDIR to a writable directory.');
    for (const directory of createScratchDirectories({ mayFillDisk: false })) {
      const server = await TemporaryServer.#start(io, directory, options);
      try {
        return { server, restored: await server.#load(io, backup, directory) };
      } catch (error) {
        await server[Symbol.asyncDispose]();
        if (!(error instanceof ShortOfSpace) || !backup.isRereadable) throw error;
        failure = error;
      }
    }
    throw failure;
  }

  static async #start(
    io: Io,
    directory: ScratchDirectory,
    { isFrozen }: ServerOptions,
  ): Promise<TemporaryServer> {
    const scratch = new ScratchProcess('temporary-server', directory, [
      ...(directory.sparesSpace ? ['--reserve-bytes', String(SPARED_BYTES)] : []),
      ...(isFrozen ? ['--frozen'] : []),
    ]);
    const line = await scratch.readLine();
    if (line === undefined) throw describeExit(await scratch.ended);
    return new TemporaryServer(io, scratch, JSON.parse(line) as Address);
  }

  async #load(io: Io, backup: ChosenBackup, directory: ScratchDirectory): Promise<Restored> {
    async function* read(): AsyncGenerator<Uint8Array> {
      for await (const bytes of readBackup(io, backup, 'restored')) {
        if (isShortOfSpace(directory)) throw new ShortOfSpace(directory);
        yield bytes;
      }
    }
    try {
      const options = { paused: true, signal: this.signal, onTokensRestored: () => undefined };
      return await this.client.backup.restore(read, options);
    } catch (error) {
      if (io.stop.aborted) throw interrupted();
      if (!(error instanceof RrmqError)) throw error;
      if (error.code === 'disk-full') throw new ShortOfSpace(directory);
      if (error.code === 'backup-malformed') throw invalidBackup(backup.file, describeError(error));
      throw await this.explain(error);
    }
  }

  /** Converts the error of a request, whose usual hints would refer to production. */
  async explain(error: RrmqError): Promise<Failure> {
    await pause(EXIT_WAIT_MS, this.signal);
    if (this.#exit !== undefined) return describeExit(this.#exit);
    return new Failure(
      `The temporary server failed. ${describeError(error)} [${error.code}]`,
      'Production was not changed. Check the backup with `rrmq backup verify`.',
    );
  }

  /** @throws {Failure} if the server has ended by itself. */
  throwIfEnded(): void {
    if (this.#exit !== undefined) throw describeExit(this.#exit);
  }

  /**
   * Names a process, or a process group as a negative number, that the server ends with itself.
   * `undefined` withdraws it.
   */
  adopt(target: number | undefined): void {
    this.#process.input?.write(`${target ?? ''}\n`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#process.input?.end();
    await Promise.all([this.#process.ended, this.client.close()]);
  }
}

function describeExit({ signal, reason }: ScratchExit): Failure {
  if (signal === 'SIGKILL') {
    return new Failure(
      'The temporary server was killed (SIGKILL), probably for lack of memory.',
      'Run the command on a machine with more free memory.',
    );
  }
  return new Failure(
    `The temporary server has stopped. ${asSentence(reason)}`,
    'Fix the cause, and run the command again. TMPDIR sets the directory for the data.',
  );
}
