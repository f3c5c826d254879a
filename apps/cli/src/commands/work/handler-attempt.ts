import { isUtf8 } from 'node:buffer';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Delivery, RrmqError } from '@rrmq/client';
import { LARGE_RESULT_BYTES_MAX } from '@rrmq/contract';
import { Failure } from '../../failure.ts';
import { OutputClosed, reasonOf, write } from '../../io.ts';
import { jsonTextOf } from '../../job-values.ts';
import { describeMalformedJson } from '../../malformed-json.ts';
import { textOf } from '../../message-content.ts';
import { type Session, WORKER_VARIABLE } from '../../session.ts';
import { formatDuration } from '../../units.ts';
import type { Attempt, Outcome, WorkerControl } from '../../worker.ts';
import { LEASE_TOKEN_VARIABLE } from '../consume/settle.ts';
import { LINGER_MS_MAX } from './handler-output.ts';
import { type HandlerExit, HandlerProcess } from './handler-process.ts';
import { type PipeSupply, closePipe } from './pipes.ts';
import type { StopWitness } from './stop-witness.ts';

/** The exit code that a handler uses to request a later retry (`EX_TEMPFAIL`). */
const RETRY_LATER = 75;

/** The most output that can become a result, which is the largest result followed by a line ending. */
const STDOUT_BYTES_MAX = LARGE_RESULT_BYTES_MAX + 2;

/** How `rrmq work` runs its handler. Durations are in milliseconds. */
export interface HandlerSettings {
  readonly topic: string;
  /** The program and its arguments. */
  readonly handler: readonly string[];
  readonly worker: string;
  readonly pipes: PipeSupply | undefined;
  readonly witness: StopWitness;
  readonly retryAfter: number;
  readonly jobTimeout?: number;
  /** Whether standard output is the result. */
  readonly result?: true;
  /** Whether the text that the handler prints is stored as the job's output. */
  readonly keepOutput?: true;
}

/** The state of one attempt, which `stop` can reach before the process exists. */
interface Run {
  readonly delivery: Delivery;
  readonly control: WorkerControl;
  readonly stopped: AbortController;
  process?: HandlerProcess;
}

/** Runs the handler for each message, and translates its exit code and output to an outcome. */
export class Handlers {
  readonly #session: Session;
  readonly #settings: HandlerSettings;
  #hasWarnedOfLostResults = false;
  #hasWarnedOfMalformedJson = false;
  #hasWarnedOfBackgroundOutput = false;

  constructor(session: Session, settings: HandlerSettings) {
    this.#session = session;
    this.#settings = settings;
  }

  start(delivery: Delivery, control: WorkerControl): Attempt {
    const run: Run = { delivery, control, stopped: new AbortController() };
    const outcome = this.#attempt(run).catch((error: unknown): Outcome => {
      if (run.stopped.signal.aborted) return { kind: 'skipped' };
      if (error instanceof RrmqError) {
        const summary = 'cannot read the results of its dependencies';
        return { kind: 'failed', summary, reason: `${summary}: ${error.reason}` };
      }
      // The message is not at fault, so its failure count must not increase.
      const what = `Cannot run handler "${this.#settings.handler[0]}": ${reasonOf(error)}.`;
      const hint =
        'Check that the program and its interpreter exist and are executable, then run the command again.';
      control.end(new Failure(what, hint));
      return { kind: 'skipped' };
    });
    return {
      outcome,
      hasEnded: () => run.process?.hasExited === true,
      stop: () => (run.process === undefined ? run.stopped.abort() : void run.process.stop()),
      kill: () => (run.process === undefined ? run.stopped.abort() : run.process.kill()),
    };
  }

  async #attempt(run: Run): Promise<Outcome> {
    const { delivery } = run;
    if (delivery.flow === undefined) return this.#runProcess(run, {});
    // Results can total megabytes, which is too much for an environment variable.
    const results = Object.entries(await delivery.results({ signal: run.stopped.signal }));
    const members = results.map(
      ([name, json]) => `${JSON.stringify(name)}:${typeof json === 'string' ? json : 'null'}`,
    );
    const folder = await mkdtemp(join(tmpdir(), 'rrmq-work-'));
    try {
      const file = join(folder, 'results.json');
      await writeFile(file, `{${members.join(',')}}\n`, {
        mode: 0o600,
        signal: run.stopped.signal,
      });
      return await this.#runProcess(run, { RRMQ_RESULTS_FILE: file });
    } finally {
      await rm(folder, { recursive: true, force: true }).catch(() => undefined);
    }
  }

  async #runProcess(run: Run, variables: Record<string, string>): Promise<Outcome> {
    const { io, urls } = this.#session;
    const { topic, handler: command, jobTimeout, retryAfter, result, keepOutput } = this.#settings;
    const { delivery, control } = run;
    const { body } = delivery;
    const output: Buffer[] = [];
    let outputBytes = 0;
    const pipes = await this.#settings.pipes?.take();
    if (run.stopped.signal.aborted) {
      if (pipes) for (const pipe of [pipes.stdin, pipes.stdout, pipes.stderr]) closePipe(pipe);
      return { kind: 'skipped' };
    }
    const handler = new HandlerProcess({
      command,
      pipes,
      env: {
        ...io.env,
        RRMQ_URL: urls,
        [WORKER_VARIABLE]: this.#settings.worker,
        ...environmentOf(topic, delivery),
        ...variables,
      },
      input: Buffer.isBuffer(body) ? body : textOf(body),
      hasResult: result,
      onText:
        keepOutput &&
        ((stream, text) => {
          if (!result || stream === 'stderr') delivery.emit(text);
        }),
      onOutput: async (stream, lines) => {
        if (result && stream === 'stdout') {
          if (outputBytes <= STDOUT_BYTES_MAX) output.push(lines);
          outputBytes += lines.length;
          return;
        }
        control.clearProgress();
        // If the command's output is no longer writable, running handlers finish, but no more are started.
        await write(io[stream], lines).catch((error: unknown) =>
          control.end(error instanceof OutputClosed ? undefined : error),
        );
      },
    });
    run.process = handler;
    let hasTimedOut = false;
    const onTimeout = (): void => {
      hasTimedOut = !handler.hasExited;
      if (hasTimedOut) void handler.stop();
    };
    const timer = jobTimeout === undefined ? undefined : setTimeout(onTimeout, jobTimeout);
    const exit = await handler.ended.finally(() => clearTimeout(timer));
    const outcome = outcomeOf(exit, hasTimedOut, retryAfter);
    if (exit.cutOff.length > 0) this.#warnOfBackgroundOutput(run);
    const hasFailedByItself = outcome.kind !== 'done' && !hasTimedOut && !handler.isStopping;
    if (hasFailedByItself && (await this.#settings.witness.explains(exit))) {
      control.log(`Job ${delivery.id} is released, because its handler got the stop signal too.`);
      return { kind: 'skipped' };
    }
    if (outcome.kind !== 'done' || outputBytes === 0) return outcome;
    if (exit.cutOff.includes('stdout') && delivery.keepsResult)
      return { kind: 'dropped', reason: 'A background process was still printing to the result.' };
    return this.#withResult(run, Buffer.concat(output));
  }

  #warnOfBackgroundOutput({ delivery, control }: Run): void {
    if (this.#hasWarnedOfBackgroundOutput) return;
    this.#hasWarnedOfBackgroundOutput = true;
    control.log(
      `A background process of job ${delivery.id} was still printing ${formatDuration(LINGER_MS_MAX)} after the handler exited, so its output was closed. Wait for it in the handler, or redirect its output.`,
    );
  }

  /** Turns a handler's output into a result. */
  #withResult({ delivery, control }: Run, output: Buffer): Outcome {
    if (!delivery.keepsResult) {
      if (!this.#hasWarnedOfLostResults)
        control.log(
          `Results are discarded, because topic "${this.#settings.topic}" has no retention.`,
        );
      this.#hasWarnedOfLostResults = true;
      return { kind: 'done' };
    }
    const text = output.toString().replace(/\r?\n$/, '');
    const result = jsonTextOf(text);
    const isTooLarge =
      output.length > STDOUT_BYTES_MAX || Buffer.byteLength(result) > LARGE_RESULT_BYTES_MAX;
    if (!isTooLarge && isUtf8(output)) {
      const warning = describeMalformedJson(text, `The result of job ${delivery.id}`, 'stored');
      if (warning !== undefined && !this.#hasWarnedOfMalformedJson) {
        this.#hasWarnedOfMalformedJson = true;
        control.log(warning);
      }
      return { kind: 'done', result };
    }
    const problem = isTooLarge ? `exceeds ${LARGE_RESULT_BYTES_MAX} bytes` : 'is not UTF-8 text';
    return { kind: 'dropped', reason: `The result ${problem}.` };
  }
}

/** Translates an exit to an outcome. A handler that timed out has failed, even if it exits with code 0. */
function outcomeOf(exit: HandlerExit, hasTimedOut: boolean, retryAfterMs: number): Outcome {
  const { code, signal, lastLine, tail } = exit;
  if (code === 0 && !hasTimedOut) return { kind: 'done' };
  const status = code === null ? `ended by ${signal}` : `exit code ${code}`;
  const summary = hasTimedOut ? 'exceeded --job-timeout' : status;
  const firstLine = lastLine === undefined ? summary : `${summary}: ${lastLine}`;
  const reason = tail.trim() === (lastLine ?? '') ? firstLine : `${firstLine}\n${tail}`;
  return code === RETRY_LATER && !hasTimedOut
    ? { kind: 'postponed', reason, delayMs: retryAfterMs }
    : { kind: 'failed', summary, reason };
}

/** Returns the environment variables that describe a message to its handler. */
function environmentOf(topic: string, delivery: Delivery): Record<string, string> {
  const { attributes } = delivery;
  const all: Record<string, string | undefined> = {
    ...Object.fromEntries(
      Object.entries(attributes).map(([name, value]) => [
        `RRMQ_ATTRIBUTE_${variableName(name)}`,
        value,
      ]),
    ),
    RRMQ_TOPIC: topic,
    RRMQ_ID: delivery.id,
    RRMQ_ORIGINAL_ID: delivery.originalId,
    RRMQ_REDRIVES: String(delivery.redrives),
    RRMQ_KEY: delivery.key,
    RRMQ_CONTENT_TYPE: delivery.contentType,
    RRMQ_PUBLISHED_AT: delivery.publishedAt,
    RRMQ_ATTEMPT: String(delivery.attempt),
    RRMQ_DELIVERIES: String(delivery.deliveries),
    RRMQ_FAILURES: String(delivery.failures),
    RRMQ_CRASHES: String(delivery.crashes),
    RRMQ_ATTRIBUTES: JSON.stringify(attributes),
    [LEASE_TOKEN_VARIABLE]: delivery.token,
    RRMQ_FLOW: delivery.flow?.id,
    RRMQ_STEP: delivery.flow?.step,
  };
  // Environment variables cannot contain NUL. Such values are still available, escaped, in RRMQ_ATTRIBUTES.
  const entries = Object.entries(all).filter(
    (entry): entry is [string, string] => entry[1] !== undefined && !entry[1].includes('\0'),
  );
  return Object.fromEntries(entries);
}

/** Converts an attribute name to a valid shell variable name. For example, `trace-id` becomes `TRACE_ID`. */
function variableName(name: string): string {
  return name.toUpperCase().replaceAll(/[^A-Z0-9]/g, '_');
}
