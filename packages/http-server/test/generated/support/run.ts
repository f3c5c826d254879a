import { Agent } from 'node:http';
import { setImmediate } from 'node:timers/promises';
import { jest } from '@jest/globals';
import { type HttpServer, createHttpServer } from '@rrmq/http-server';
import { DueWorkRunner, ScheduleRunner } from '@rrmq/queue/internal';
import { findViolations } from '@rrmq/queue/testing';
import { logIndex, logTime } from '@rrmq/raft';
import { pino } from 'pino';
import { type Answer, send } from '../../support/node-under-test.ts';
import { Appends } from './appends.ts';
import { Client, type Request, type ResponseBody } from './client.ts';
import { type Listing, describeContents, listMessages } from './contents.ts';
import { checkCounters } from './counters.ts';
import { RecordingGroup, Replica } from './machines.ts';
import { type Exchange, Outcomes } from './outcomes.ts';
import type { Report, Rule } from './rules.ts';
import type { Scenario, Step } from './scenario.ts';

export interface RunResult {
  /** The first violation of each rule, with the steps that led to it. */
  readonly violations: ReadonlyMap<Rule, string>;
  /** The requests that succeeded. */
  readonly succeeded: readonly Request[];
}

/** A request that has been sent. */
interface Call extends Omit<Exchange, 'response' | 'hasOverlapped'> {
  readonly sentAtMs: number;
  /** The position of the request in the transcript. */
  readonly line: number;
  /** The response to the first attempt, if this request is a repetition. */
  readonly original: Answer | undefined;
  answer?: Answer;
}

const ADMIN_TOKEN = 'generated-requests';
const FOLLOWER = { isAwaited: false, readsBodiesFromLog: true, hasTinyCache: false };
const log = pino({ level: 'silent' });

/** How long the cluster remembers an idempotency key. */
const IDEMPOTENCY_MS = 300_000;
/** No request waits this long, so longer waits do not have to run the server's timers. */
const REQUEST_MS_MAX = 120_000;
/** The delay before a request that waits for a purge checks again. */
const RETRY_MS = 20;
/** A request that has no response after this many idle iterations of the event loop waits for a later step. */
const IDLE_TURNS_MAX = 12;
/** Even with a budget of one step per entry, the background work of a scenario needs far fewer entries. */
const BACKGROUND_ROUNDS_MAX = 3000;

/** Runs a scenario on an empty queue at a cluster version. Jest's fake timers must be on. */
export async function runScenario(scenario: Scenario, version: number): Promise<RunResult> {
  const group = await RecordingGroup.open(version);
  const node = { version: 'test', clusterId: 'c0ffee', clusterEpoch: 1 };
  const options = { group, admin: group, queue: group.machine, adminToken: ADMIN_TOKEN };
  const server = createHttpServer({ ...options, node, log });
  const { port } = await server.external.listen(0, '127.0.0.1');
  // The only timers so far sample metrics many times per second, which would make long waits slow.
  jest.clearAllTimers();
  const run = new Run(group, port, scenario);
  try {
    await run.perform(scenario.steps);
  } catch (error) {
    run.report('exceptions', error instanceof Error ? String(error.stack) : String(error));
  }
  run.agent.destroy();
  await stop(server);
  return run;
}

async function stop(server: HttpServer): Promise<void> {
  const stopped = server.stop().then(() => true);
  while (!(await Promise.race([stopped, setImmediate(false)]))) jest.advanceTimersByTime(1000);
  jest.clearAllTimers();
}

class Run implements RunResult {
  readonly violations = new Map<Rule, string>();
  readonly succeeded: Request[] = [];
  readonly agent = new Agent({ keepAlive: true });
  readonly #group: RecordingGroup;
  readonly #port: number;
  readonly #follower: Replica;
  readonly #reopener: Replica;
  readonly #client: Client;
  readonly #outcomes: Outcomes;
  readonly #appends: Appends;
  readonly #transcript: string[];
  /** The requests whose responses have not been checked yet. */
  #open: Call[] = [];
  /** The successful requests with an idempotency key, newest first. */
  #repeatable: Call[] = [];
  #listing: Listing = new Map();

  constructor(group: RecordingGroup, port: number, { reopener }: Scenario) {
    this.#group = group;
    this.#port = port;
    this.#follower = new Replica('follower', FOLLOWER, this.report);
    this.#reopener = new Replica('reopening machine', reopener, this.report);
    this.#client = new Client(group.machine);
    this.#outcomes = new Outcomes(group.machine, this.#client.leases, this.report);
    this.#appends = new Appends(group.machine, this.#client, this.report);
    this.#transcript = [`The reopening machine has the options ${JSON.stringify(reopener)}.`];
  }

  readonly report: Report = (rule, problem) => {
    if (this.violations.has(rule)) return;
    const lines = [...this.#transcript, '', problem];
    this.violations.set(rule, lines.join('\n').replaceAll(/\w{100,}/g, shorten));
  };

  async perform(steps: readonly Step[]): Promise<void> {
    await Promise.all([this.#follower.open(), this.#reopener.open()]);
    await this.#settle();
    let isOverlapping = false;
    for (const step of steps) {
      const { length } = this.#transcript;
      if (step.kind !== 'request' && step.kind !== 'repeat') {
        if (isOverlapping) await this.#settle();
        isOverlapping = false;
        this.#transcript.push(JSON.stringify(step));
      }
      await this.#start(step);
      const wasSkipped = this.#transcript.length === length;
      if (wasSkipped) continue;
      isOverlapping = !isOverlapping && step.kind === 'request' && step.overlapsNext;
      if (isOverlapping)
        this.#transcript.push('If a request follows, it is sent at the same time.');
      else await this.#settle();
    }
    await this.#settle();
    this.#transcript.push('The leader finishes its background work.');
    await this.#finish();
    this.#compare();
  }

  async #start(step: Step): Promise<void> {
    const group = this.#group;
    const { machine } = group;
    const index = logIndex(machine.appliedIndex + 1);
    switch (step.kind) {
      case 'request':
        return this.#send(this.#client.prepare(step, group.nowMs - machine.aheadMs), undefined);
      case 'repeat': {
        const recent = this.#repeatable.filter((c) => group.nowMs - c.sentAtMs < IDEMPOTENCY_MS);
        const { request, answer } = recent[step.index % recent.length] ?? {};
        return this.#send(request, answer);
      }
      case 'background':
        return this.#runLeaderTasks();
      case 'wait':
        return this.#wait(step.ms);
      case 'new-term':
        this.#wait(step.ms);
        return machine.termStart(logTime(group.nowMs), step.ms, index);
      case 'set-clocks-back': {
        // The times in responses follow the wall clocks, so a repeated request may show other times from now on.
        this.#repeatable = [];
        const clocks = { steppedMs: 0, aheadMs: machine.aheadMs + step.ms };
        return machine.clocksSet(logTime(group.nowMs), clocks, index);
      }
      case 'set-budget': {
        const limits = { steps: step.steps, bytes: step.bytes, resultBytes: 2 ** 30 };
        await group.run({ kind: 'set-budget', limits });
        return;
      }
      case 'skip-ids':
        await group.run({ kind: 'skip-ids', skip: { floor: 9e14, gap: 2 ** 36 } });
        return;
      case 'store':
        return this.#reopener.perform(step.event, machine);
      case 'flush':
        if (step.machine === 'follower') await this.#follower.perform('compact', machine);
        else await machine.flush();
        return;
      case 'compare':
        return this.#compare();
      default:
        return step satisfies never;
    }
  }

  #send(request: Request | undefined, original: Answer | undefined): void {
    if (request === undefined) return;
    const { method, target: path, text } = request;
    const { 'Content-Type': type, ...shown } = request.headers;
    const extras = Object.entries(type?.endsWith('/json') ? shown : request.headers);
    const parts = [method, path, ...extras.map((header) => `[${header.join(': ')}]`), text ?? ''];
    const call: Call = {
      request,
      original,
      before: this.#listing,
      knownOutcomes: this.#outcomes.count,
      sentAtMs: this.#group.nowMs,
      line: this.#transcript.push(parts.join(' ')) - 1,
    };
    this.#open.push(call);
    this.#outcomes.sending(request);
    this.#appends.sending(request);
    const headers = {
      ...request.headers,
      Authorization: `Bearer ${ADMIN_TOKEN}`,
      'RRMQ-Forward': 'never',
    };
    send({ port: this.#port, agent: this.agent, method, path, headers }, text).then(
      (answer) => (call.answer = answer),
      (error: unknown) => (call.answer = { status: 0, headers: {}, text: String(error) }),
    );
  }

  /** Starts and stops the leader's tasks, so that each proposes at most one command. */
  #runLeaderTasks(): void {
    const group = this.#group;
    const options = { group, queue: group.machine, timers: { after: () => () => undefined } };
    for (const task of [new DueWorkRunner(options), new ScheduleRunner(options)]) {
      task.start();
      task.stop();
    }
    if (this.#open.length > 0) jest.advanceTimersByTime(RETRY_MS);
  }

  #wait(ms: number): void {
    this.#group.nowMs += ms;
    if (this.#open.length > 0) jest.advanceTimersByTime(Math.min(ms, REQUEST_MS_MAX));
  }

  /** Waits until the server is idle, replicates the new entries and checks the new responses. */
  async #settle(): Promise<void> {
    const { machine } = this.#group;
    for (let idleTurns = 0, index = -1; idleTurns < IDLE_TURNS_MAX; idleTurns++) {
      await setImmediate();
      if (this.#open.every(({ answer }) => answer !== undefined)) break;
      if (machine.appliedIndex !== index) [idleTurns, index] = [0, machine.appliedIndex];
    }
    if (machine.failure !== undefined) throw machine.failure;
    const entries = machine.unreplicated.splice(0);
    const answered = this.#open.filter(({ answer }) => answer !== undefined);
    this.#open = this.#open.filter(({ answer }) => answer === undefined);
    for (const call of answered)
      if (call.answer !== undefined) this.#check(call, call.answer, answered.length === 1);
    for (const entry of entries)
      for (const replica of [this.#follower, this.#reopener]) replica.append(entry);
    if (entries.length === 0 && answered.length === 0) return;
    if (entries.length > 0) this.#listing = listMessages(machine);
    this.#client.learnListing(this.#listing);
    this.#outcomes.check(this.#listing);
    this.#appends.check(this.#listing);
    checkCounters(machine, this.#listing, this.report);
  }

  #check(call: Call, answer: Answer, isAlone: boolean): void {
    const { request, original } = call;
    const { status, text } = answer;
    this.#transcript[call.line] +=
      `\n    ${status} ${text.slice(0, request.operationId.endsWith('Topic') ? 60 : 600)}`;
    const isJson = /^application\/(?:problem\+)?json/.test(answer.headers['content-type'] ?? '');
    const response = isJson ? parseResponse(text) : {};
    if (status === 500 || status === 0 || response === undefined)
      return this.report('responses', `${request.operationId} responded with ${status} ${text}`);
    if (original !== undefined) {
      if (isSameResponse(original, answer)) return;
      const responses = `first:    ${original.status} ${original.text}\nrepeated: ${status} ${text}`;
      return this.report(
        'repetition',
        `The responses to ${request.operationId} differ.\n${responses}`,
      );
    }
    if (status < 200 || status > 299) return;
    this.succeeded.push(request);
    const hasOverlapped = !isAlone || call.before !== this.#listing;
    for (const checker of [this.#outcomes, this.#appends])
      checker.confirm({ ...call, response, hasOverlapped });
    this.#client.learn(request, answer, response);
    if ('Idempotency-Key' in request.headers && request.query['dryRun'] !== 'true')
      this.#repeatable.unshift(call);
  }

  #compare(): void {
    const { machine } = this.#group;
    const contents = describeContents(machine);
    for (const replica of [this.#follower, this.#reopener]) replica.compare(contents);
    for (const violation of findViolations(machine))
      this.report('invariants', `In the responder, ${violation}.`);
  }

  /** Runs the background work that is due, and lets the remaining requests time out. */
  async #finish(): Promise<void> {
    const { machine, nowMs } = this.#group;
    this.#compare();
    for (let rounds = 0; (machine.nextDue() ?? Infinity) <= nowMs; rounds++) {
      if (rounds === BACKGROUND_ROUNDS_MAX) return this.report('progress', 'Work is still due.');
      this.#runLeaderTasks();
      await this.#settle();
    }
    for (let waitedMs = 0; this.#open.length > 0; waitedMs += 1000) {
      if (waitedMs > REQUEST_MS_MAX) return this.report('responses', 'A request has no response.');
      this.#wait(1000);
      await this.#settle();
    }
  }
}

function parseResponse(text: string): ResponseBody | undefined {
  try {
    return JSON.parse(text) as ResponseBody;
  } catch {
    return undefined;
  }
}

function isSameResponse(first: Answer, repeated: Answer): boolean {
  // A request can time out while it waits for a purge. The client may then repeat it again.
  if (repeated.status === 504) return true;
  // A client waits for a running purge by repeating its request, so that response is not final.
  if (parseResponse(first.text)?.goesOn === true) return repeated.status === first.status;
  return first.status === repeated.status && first.text === repeated.text;
}

/** Abbreviates a long word, such as the body of a large message. */
const shorten = (word: string): string => `${word.slice(0, 8)}…(${word.length} characters)`;
