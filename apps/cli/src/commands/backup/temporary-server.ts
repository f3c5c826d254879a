import { setMaxListeners } from 'node:events';
import { type Restored, type RrmqClient, RrmqError, connect } from '@rrmq/client';
import { Failure } from '../../failure.ts';
import { describeError } from '../../hints.ts';
import { type Io, pause } from '../../io.ts';
import { EXACT_BODIES } from '../../message-content.ts';
import { asSentence } from '../../terminal/text.ts';
import type { ChosenBackup } from './choice.ts';
import { interrupted, invalidBackup, readHeader } from './reading.ts';
import { SPARED_BYTES, ScratchDirectory } from './scratch-directory.ts';
import { type ScratchExit, ScratchProcess, type ServerAddress } from './scratch-process.ts';

/** The server is on this machine, so only a stalled machine can keep it from responding. */
const TIMEOUT_MS = 60_000;

/** A request can fail a moment before the exit of the server, which explains more, is reported. */
const EXIT_WAIT_MS = 1000;

interface ServerOptions {
  /**
   * Whether the server never ends a lease or a TTL, although its clock shows today's time. Otherwise,
   * its clock stands at the time of the backup until receiving is resumed.
   */
  readonly isFrozen: boolean;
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

  private constructor(io: Io, scratch: ScratchProcess, { url, token }: ServerAddress) {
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
    { isFrozen }: ServerOptions,
  ): Promise<{ server: TemporaryServer; restored: Restored }> {
    using reading = await readHeader(io, backup);
    const { stateAtMs, read } = reading;
    const directory = new ScratchDirectory();
    const scratch = new ScratchProcess('temporary-server', directory, [
      `--reserve-bytes=${SPARED_BYTES}`,
      isFrozen ? '--frozen' : `--stopped-at=${Math.min(stateAtMs ?? Infinity, Date.now())}`,
    ]);
    let server: TemporaryServer | undefined;
    try {
      const address = await scratch.address;
      if (address === undefined) throw describeExit(await scratch.ended);
      server = new TemporaryServer(io, scratch, address);
      return { server, restored: await server.#load(io, { file: backup.file, read }, directory) };
    } catch (error) {
      scratch.input?.end();
      await Promise.all([scratch.ended, server?.client.close()]);
      throw error;
    }
  }

  async #load(
    io: Io,
    backup: { readonly file: string; readonly read: () => AsyncIterable<Uint8Array> },
    directory: ScratchDirectory,
  ): Promise<Restored> {
    async function* read(): AsyncGenerator<Uint8Array> {
      for await (const bytes of backup.read()) {
        if (directory.isShortOfSpace()) throw directory.describeShortage();
        yield bytes;
      }
    }
    try {
      const options = { paused: true, signal: this.signal, onTokensRestored: () => undefined };
      return await this.client.backup.restore(read, options);
    } catch (error) {
      if (io.stop.aborted) throw interrupted();
      if (!(error instanceof RrmqError)) throw error;
      if (error.code === 'disk-full') throw directory.describeShortage();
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
