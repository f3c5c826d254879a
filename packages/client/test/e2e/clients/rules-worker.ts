/** The TypeScript interpreter of `test-support/src/handler-rules/program.ts`. Its Python twin is `python/tests/rules_worker.py`. */
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { randomBytes } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { writeSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { PassThrough, Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import {
  type DeadJob,
  type Delivery,
  type HandleOptions,
  type HandlerConsumer,
  Reject,
  RetryLater,
  SharedSlots,
  Snooze,
  type StandardSchema,
  type StepContext,
  type StepPolicy,
  connect,
} from '@rrmq/client';
import type {
  ErrorSpec,
  Instruction,
  Policy,
  Program,
  Work,
} from '@rrmq/test-support/handler-rules/program';
import type {
  ConsumerSetup,
  Report,
  Request,
  WorkerSetup,
} from '@rrmq/test-support/handler-rules/worker-process';

// On a busy machine, the queue can be silent for several seconds.
const client = connect(process.argv[1] ?? '', { answerTimeoutMs: 15_000, timeoutMs: 60_000 });

const customer = new AsyncLocalStorage<string>();

/** The write is synchronous, so that a crash cannot lose an effect. */
const report = (line: Report): void => void writeSync(1, `${JSON.stringify(line)}\n`);

function* generate(): Generator<string> {
  yield 'ran';
}

async function* generateAsync(): AsyncGenerator<string> {
  yield 'ran';
}

const work = (): Promise<string> => sleep(1, 'ran');

async function breakTracing(method: string): Promise<void> {
  const { NodeTracerProvider, NoopSpanProcessor } = await import('@opentelemetry/sdk-trace-node');
  let hasThrown = false;
  const broken = {
    [method]: (): never => {
      if (!hasThrown) report({ worker: 0, effect: method });
      hasThrown = true;
      throw new Error('Tracing is broken.');
    },
  };
  const spanProcessors = [Object.assign(new NoopSpanProcessor(), broken)];
  new NodeTracerProvider({ spanProcessors }).register({
    propagator: { inject: () => {}, extract: (context) => context, fields: () => [], ...broken },
  });
}

const VALUES: Record<string, () => unknown> = {
  'a generator': generate,
  'an async generator': generateAsync,
  'a lazy iterator': () => Readable.from(generate()),
  'finished work that resembles lazy work': () => [
    new PassThrough(),
    Readable.from(['body'], { objectMode: false }),
    new Map().keys(),
    Object.assign(() => 1, { get: work }),
    { next: work, [Symbol.iterator]: generate },
    { subscribe: work, '@@observable': work },
  ],
  'a function': () => work,
  'a list of unawaited calls': () => [work()],
  'an unawaited call': work,
  'a value whose JSON is [1]': () => ({ toJSON: () => [1] }),
  'a date': () => ({ at: new Date(0) }),
  'sets and bytes': () => [new Set([1]), new Map([[7, new Date(0)]]), Buffer.from([255])],
  '8 MiB of bytes': () => Buffer.alloc(2 ** 23, 255),
  'a response': () => new Response('paid'),
  'a cycle': () => {
    const list: unknown[] = [];
    list.push(list);
    return list;
  },
  '50 kB': () => randomBytes(37_500).toString('base64'),
};

const NUMBER: StandardSchema<unknown, number> = {
  '~standard': {
    version: 1,
    validate: (value) =>
      typeof value === 'number' ? { value } : { issues: [{ message: 'Expected a number.' }] },
  },
};

const NULL: StandardSchema<Program | null, Program | null> = {
  '~standard': {
    version: 1,
    validate: (value) => (value === null ? { value } : { issues: [{ message: 'Expected null.' }] }),
  },
};

class Outage extends Error {
  override readonly name = 'Outage';
}

function createError(spec: ErrorSpec | 'caught', caught: unknown): unknown {
  if (spec === 'caught') return caught;
  const { name, code, delayMs = 0, scope, cause, padding, during } = spec;
  if (during !== undefined) {
    // Node.js 20 has no such class, so TypeScript compiles `using` to an error like this one.
    const { during: _, ...cleanup } = spec;
    const members = {
      error: createError(cleanup, caught),
      suppressed: createError(during, caught),
    };
    return Object.assign(new Error('Disposal failed.'), { name: 'SuppressedError' }, members);
  }
  if (name === 'Snooze') return new Snooze(delayMs, { scope });
  const options = cause && { cause: createError(cause, caught) };
  if (name === 'RetryLater') return new RetryLater(delayMs, undefined, options);
  const details = padding === undefined ? '' : `\n${'x'.repeat(padding)}`;
  const error = new (name === 'Outage' ? Outage : Reject)(`${name} happened.${details}`, options);
  return Object.assign(error, { name }, code !== undefined && { code });
}

function toPolicy({ retryOn: listed, ...policy }: Policy): StepPolicy {
  if (listed === undefined) return policy;
  const retryOn = (error: unknown): boolean => {
    if (listed === 'broken') throw new Error('The predicate is broken.');
    const { name, code = name } = error as Error & { code?: unknown };
    return listed.includes(typeof code === 'string' ? code : name);
  };
  return { ...policy, retryOn };
}

function describeError(error: unknown): string {
  const { name, code, cause } = error as Error & { code?: unknown };
  const title = typeof code === 'string' ? `${name}:${code}` : name;
  return cause === undefined ? title : `${title} < ${describeError(cause)}`;
}

/** The state that the jobs of one worker share, like the module-level variables of an application. */
class Worker {
  readonly prefix: string;
  readonly slots: SharedSlots | undefined;
  readonly consumers: HandlerConsumer<Program | null>[];
  readonly #number: number;
  readonly #effects: unknown[];
  readonly #openGates: Set<string>;
  readonly #opened = new EventEmitter();
  readonly #keyPrefixes: string[] = [];
  #permit: Promise<unknown> = Promise.resolve();
  #context: AsyncResource | undefined;

  constructor(number: number, { prefix, consumers, sharedSlots, effects, openGates }: WorkerSetup) {
    this.slots = sharedSlots === undefined ? undefined : new SharedSlots(sharedSlots);
    this.prefix = prefix;
    this.#number = number;
    this.#effects = [...effects];
    this.#openGates = new Set(openGates);
    this.consumers = consumers.map((each) => customer.run('startup', consume, this, each));
    for (const { done } of this.consumers) done.catch(ignoreDeletedTopic);
  }

  note<Effect>(effect: Effect): Effect {
    this.#effects.push(effect);
    report({ worker: this.#number, effect });
    return effect;
  }

  count(effect: string): number {
    return this.#effects.filter((each) => each === effect).length;
  }

  setGate(gate: string, isOpen: boolean): void {
    this.#openGates[isOpen ? 'add' : 'delete'](gate);
    if (isOpen) this.#opened.emit(gate);
  }

  async pass(gate: string): Promise<void> {
    if (!this.#openGates.has(gate)) await once(this.#opened, gate);
  }

  limit(task: () => unknown): Promise<unknown> {
    const result = this.#permit.then(task);
    this.#permit = result.catch(() => undefined);
    return result;
  }

  inherit(task: () => unknown): unknown {
    return (this.#context ??= new AsyncResource('inherit')).runInAsyncScope(task);
  }

  shortenKey(key = ''): string {
    return key.replace(/^[^:]+:\d+/, (prefix) => {
      if (!this.#keyPrefixes.includes(prefix)) this.#keyPrefixes.push(prefix);
      return `job${this.#keyPrefixes.indexOf(prefix) + 1}`;
    });
  }

  async stop(): Promise<void> {
    await Promise.all(this.consumers.map((each) => each.stop().catch(ignoreDeletedTopic)));
  }
}

function consume(worker: Worker, setup: ConsumerSetup): HandlerConsumer<Program | null> {
  const {
    handler = [],
    handlers,
    hooks: { middleware, onCompleted, onFailed, onDead } = {},
  } = setup;
  const start = (program: Program, job: Scope['job'], extra?: Partial<Scope>): unknown =>
    run(program, { worker, job, branches: new Map(), ...extra });
  const toHandler = (program: Program) => (job: Delivery<Program | null>) =>
    start(job.body ?? program, job);
  const options: HandleOptions<Program | null> = {
    ...setup.options,
    stepPolicy: setup.options?.stepPolicy && toPolicy(setup.options.stepPolicy),
    ...(worker.slots && { slots: worker.slots }),
    ...(middleware && {
      middleware: middleware.map((each) => (job, next) => start(each, job, { next })),
    }),
    ...(onCompleted && { onCompleted: (job, result) => start(onCompleted, job, { result }) }),
    ...(onFailed && { onFailed: (job, caught) => start(onFailed, job, { caught }) }),
    ...(onDead && { onDead: (dead) => start(onDead, dead) }),
    onError: (error) => {
      if (/needs a higher cluster version|because the dead letter/.test(String(error)))
        console.error(String(error));
    },
    onReceiveError: () => undefined,
  };
  const topic = client.topic<Program | null>(
    worker.prefix + setup.topic,
    setup.schema && { schema: NULL },
  );
  if (handlers === undefined) return topic.consume(toHandler(handler), options);
  const named = Object.entries(handlers).map(([name, each]) => [name, toHandler(each)] as const);
  return topic.consume(Object.fromEntries(named), options);
}

function ignoreDeletedTopic(error: unknown): void {
  if ((error as { code?: string }).code !== 'unknown-topic') throw error;
}

interface Scope {
  readonly worker: Worker;
  readonly job: Delivery | DeadJob;
  readonly next?: () => Promise<unknown>;
  readonly result?: unknown;
  readonly branches: Map<string, Promise<unknown>>;
  readonly caught?: unknown;
  /** The argument of the enclosing step function, if its step has a policy. */
  readonly step?: StepContext | undefined;
}

function getDelivery({ job }: Scope): Delivery {
  if ('death' in job) throw new Reject('This instruction is not available in onDead.');
  return job;
}

type Having<Key extends string> = Extract<Instruction, Record<Key, unknown>>;

function perform(name: string, { fails = 0, error, do: body }: Work, scope: Scope): unknown {
  scope.worker.note(name);
  if (fails === 'always' || scope.worker.count(name) <= fails)
    throw createError(error ?? { name: 'Outage' }, scope.caught);
  return body === undefined ? name : run(body, scope);
}

function call(
  {
    call: name,
    topic = 'child',
    count,
    key,
    priority,
    attributes,
    cost,
    inherits,
    ...rest
  }: Having<'call'>,
  scope: Scope,
): unknown {
  const options = { key, priority, attributes, cost, ...(inherits && { inherit: true }) };
  const start = (step: string, body: Program) =>
    getDelivery(scope).call(step, scope.worker.prefix + topic, body, options);
  if (count === undefined) return start(name, { effect: name, ...rest });
  return Promise.all(
    Array.from({ length: count }, (_, value) =>
      start(`${name}:${value}`, { effect: name, do: { value }, ...rest }),
    ),
  );
}

function callMany(op: Having<'callMany'>, scope: Scope): unknown {
  const { callMany: name, key, priority, attributes } = op;
  const job = getDelivery(scope);
  const topic = scope.worker.prefix + (op.topic ?? 'child');
  const identity = op.identifies && ((body: unknown) => ({ ...(body as object), stamp: null }));
  const values = op.values ?? Array.from({ length: op.count }, (_, index) => index);
  const { costUnit: unit } = op;
  const cost = unit ? (_: unknown, index: number) => ({ [unit]: values[index] ?? 0 }) : op.cost;
  const options = { key, priority, attributes, cost, identity, inherit: op.inherits };
  const bodies = values.map(
    (value) => op.others?.[value] ?? { effect: name, do: op.do ?? { value }, stamp: op.stamp },
  );
  if (op.settle === undefined) return job.callMany(name, topic, bodies, options);
  return job
    .callMany(name, topic, bodies, { ...options, settle: true })
    .then((all) =>
      all.map((each) => (each.status === 'fulfilled' ? each.value : (each.reason as Error).name)),
    );
}

async function runTry(op: Having<'try'>, scope: Scope): Promise<unknown> {
  try {
    return await run(op.try, scope);
  } catch (caught) {
    if (op.catch === undefined) throw caught;
    return await run(op.catch, { ...scope, caught });
  } finally {
    if (op.finally !== undefined) await run(op.finally, scope);
  }
}

async function hold(op: Having<'hold'>, scope: Scope): Promise<unknown> {
  const { signal } = getDelivery(scope);
  let isHeld = true;
  const release = (): void => {
    if (isHeld) scope.worker.note(op.hold);
    isHeld = false;
  };
  signal.addEventListener('abort', release);
  try {
    return await run(op.do, scope);
  } finally {
    release();
  }
}

async function readSignals(op: Having<'signals'>, scope: Scope): Promise<unknown[]> {
  const payloads: unknown[] = [];
  const options = {
    timeoutMs: op.timeoutMs,
    schema: op.schema && NUMBER,
    ...(op.description !== undefined && { description: op.description }),
  };
  for await (const payload of getDelivery(scope).signals(op.signals, options)) {
    const body = JSON.stringify(op.do ?? []).replaceAll('$', String(payload));
    await run(JSON.parse(body) as Program, scope);
    if (payloads.push(payload) === op.max) break;
  }
  return payloads;
}

async function runSequence(programs: Program[], scope: Scope): Promise<unknown> {
  let value: unknown;
  for (const each of programs) value = await run(each, scope);
  return value;
}

/** Returns a durable call's own promise, and a plain value where application code would not be `async`. */
function run(op: Program, scope: Scope): unknown {
  const { worker, branches } = scope;
  const job = (): Delivery => getDelivery(scope);
  const start = (program: Program) => new Promise((resolve) => resolve(run(program, scope)));
  // A race can close only a branch that is a wait itself.
  const branchOff = (program: Program) =>
    ['signal', 'sleep', 'callMany', 'join'].some(
      (name) => name in program && !Array.isArray(program),
    )
      ? Promise.resolve(run(program, scope))
      : start(program);
  if (Array.isArray(op)) return runSequence(op, scope);
  if ('step' in op) {
    const body = (step?: Scope['step']) => perform(op.step, op, { ...scope, step });
    return op.policy === undefined
      ? job().step(op.step, body)
      : job().step(op.step, body, toPolicy(op.policy));
  }
  if ('call' in op) return call(op, scope);
  if ('callMany' in op) return callMany(op, scope);
  if ('sleep' in op) return job().sleep(op.sleep, op.ms);
  if ('signal' in op) {
    const wait = job().waitForSignal(op.signal, {
      timeoutMs: op.timeoutMs,
      schema: op.schema && NUMBER,
      ...(op.description !== undefined && { description: op.description }),
    });
    return op.timeoutMs === undefined ? wait : wait.then((payload) => payload ?? 'timeout');
  }
  if ('signals' in op) return readSignals(op, scope);
  if ('all' in op) return Promise.all(op.all.map((each) => run(each, scope)));
  if ('race' in op) return Promise.race(op.race.map((each) => run(each, scope)));
  if ('decide' in op) {
    const entries = Object.entries(op.among).map(([key, each]) => [key, branchOff(each)] as const);
    const raced = job().race(op.decide, Object.fromEntries(entries), {
      cancelLosers: op.cancelLosers,
    });
    return raced.then(({ key, value }) => `${key}=${typeof value === 'string' ? value : ''}`);
  }
  if ('fork' in op) {
    const branch = op.unguarded ? start(op.do) : branchOff(op.do);
    if (op.unguarded === undefined) branch.catch(() => undefined);
    return void branches.set(op.fork, branch);
  }
  if ('join' in op) return branches.get(op.join);
  if ('try' in op) return runTry(op, scope);
  if ('throw' in op) throw createError(op.throw, scope.caught);
  if ('if' in op)
    return start(op.if).then((value) => run(value === op.is ? op.do : (op.else ?? []), scope));
  if ('limit' in op) return worker.limit(() => run(op.limit, scope));
  if ('inherit' in op) return worker.inherit(() => run(op.inherit, scope));
  if ('customer' in op)
    return op.do === undefined
      ? customer.enterWith(op.customer)
      : customer.run(op.customer, run, op.do, scope);
  if ('hold' in op) return hold(op, scope);
  if ('effect' in op) return perform(op.effect, op, scope);
  if ('note' in op) return start(op.note).then((value) => worker.note(value ?? null));
  if ('gate' in op) return worker.pass(op.gate);
  if ('delay' in op) return sleep(op.delay);
  if ('block' in op) {
    const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, op.block);
    return void setImmediate(() => setImmediate(block));
  }
  if ('untilAborted' in op) {
    const { signal } = scope.step ?? job();
    return signal.aborted || once(signal, 'abort');
  }
  if ('breakTracing' in op) return breakTracing(op.breakTracing);
  if ('crash' in op) return process.exit(9);
  if ('ack' in op) return job().ack();
  if ('reportCost' in op) return job().reportCost(op.reportCost);
  if ('progress' in op) return job().progress(op.progress);
  if ('emit' in op)
    return typeof op.emit === 'string'
      ? job().emit(op.emit)
      : start(op.emit).then((value) => job().emit(value));
  if ('stepEmit' in op) return scope.step?.emit(op.stepEmit);
  if ('update' in op) return job().update(op.update);
  if ('next' in op) return scope.next?.();
  if ('followUp' in op)
    return job().publish(`${worker.prefix}child`, op.followUp, { dedupId: op.dedupId });
  if ('publishAndWait' in op)
    return client.topic(`${worker.prefix}child`).publishAndWait(op.publishAndWait);
  if ('guard' in op) return job().guard(op.guard, { before: op.before, removed: op.removed });
  if ('value' in op) return structuredClone(op.value);
  if ('text' in op) return 'x'.repeat(op.text);
  if ('lengthOf' in op) return start(op.lengthOf).then((text) => (text as string).length);
  if ('compare' in op)
    return start(op.compare).then((value) => isDeepStrictEqual(value, VALUES[op.with]?.()));
  if ('runs' in op) return worker.count(op.runs);
  if ('field' in op) return Reflect.get(scope.job, op.field);
  if ('reasonHas' in op) return 'death' in scope.job && scope.job.reason.includes(op.reasonHas);
  if ('messageOf' in op)
    return ((op.messageOf === 'dead' ? scope.job : scope.caught) as DeadJob).failure.message;
  if ('read' in op) {
    if (op.read === 'idempotencyKey') return worker.shortenKey(scope.step?.idempotencyKey);
    if (op.read === 'customer') return customer.getStore();
    if (op.read === 'result') return scope.result;
    if (op.read === 'stepAttempt') return scope.step?.attempt;
    return op.read === 'error' ? describeError(scope.caught) : job()[op.read];
  }
  if ('append' in op)
    return start(op.to).then((list) => ((list as unknown[]).push(op.append), list));
  const make = VALUES[op.make];
  if (make === undefined) throw new Reject(`The instruction ${JSON.stringify(op)} is unknown.`);
  return make();
}

const workers = new Map<number, Worker>();

async function obey(request: Request): Promise<void> {
  const worker = workers.get(request.worker);
  if (request.kind === 'start')
    workers.set(request.worker, new Worker(request.worker, request.setup));
  if ('gate' in request) worker?.setGate(request.gate, request.kind === 'open');
  if (request.kind === 'begin-stop') void worker?.stop();
  if (request.kind === 'finish-stop') await worker?.stop();
  for (const consumer of worker?.consumers ?? []) {
    if (request.kind === 'begin-pause') void consumer.pause();
    if (request.kind === 'finish-pause') await consumer.pause();
    if (request.kind === 'resume') customer.run('operator', () => consumer.resume());
    if (request.kind === 'resize') consumer.setConcurrency(request.concurrency);
  }
  report({ done: request.id });
}

// Like many applications, the process ends at an unhandled rejection.
process.on('unhandledRejection', (error) => {
  throw error;
});

createInterface(process.stdin)
  .on('line', (line) => void obey(JSON.parse(line) as Request))
  .on('close', () => process.exit());
