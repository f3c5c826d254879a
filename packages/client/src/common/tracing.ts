/**
 * Creates OpenTelemetry spans that follow the semantic conventions for messaging.
 *
 * Every copy of `@opentelemetry/api` stores the registered tracer provider, context manager and propagator in one
 * global. Reading that global instead of importing the package keeps it optional in every module format and bundler.
 */
import type {
  Attributes,
  Context,
  ContextManager,
  Link,
  Span as ApiSpan,
  SpanOptions,
  TextMapGetter,
  TextMapPropagator,
  TextMapSetter,
} from '@opentelemetry/api';
import { emitWarning } from '../platform/runtime.ts';
import { RrmqError, reasonOf } from './error.ts';

/** A span and a tracer that accept numbers, because the API's enums cannot be used without importing the package. */
interface Span extends Omit<ApiSpan, 'setStatus'> {
  setStatus(status: { code: number; message?: string }): unknown;
}

interface Tracer {
  startSpan(
    name: string,
    options: Omit<SpanOptions, 'kind'> & { kind: number },
    parent: Context,
  ): Span;
}

interface Registry {
  readonly trace?: { getTracer(name: string): Tracer };
  readonly context?: ContextManager;
  readonly propagation?: TextMapPropagator;
}

const REGISTRY = Symbol.for('opentelemetry.js.api.1');
const SPAN_KEY = Symbol.for('OpenTelemetry Context Key SPAN');
const SUPPRESS_KEY = Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING');

type Operation = 'create' | 'send' | 'receive' | 'process' | 'step';

/** The values of `SpanKind.INTERNAL`, `CLIENT`, `PRODUCER` and `CONSUMER`, and of `SpanStatusCode.ERROR`. */
const KINDS = { step: 0, receive: 2, create: 3, send: 3, process: 4 } as const;
const STATUS_ERROR = 2;

const registry = (): Registry => (globalThis as { [REGISTRY]?: Registry })[REGISTRY] ?? NOTHING;
const NOTHING: Registry = {};

/** Returns whether the application has registered a tracer provider. */
export const isTracing = (): boolean => registry().trace !== undefined;

/**
 * Runs `work` with tracing suppressed. The SDK's requests poll, or carry messages from many traces, so HTTP
 * instrumentation must neither record them nor add a `traceparent` header to them.
 */
export function untraced<Result>(work: () => Result): Result {
  const { context } = registry();
  return context === undefined ? work() : context.with(ROOT.setValue(SUPPRESS_KEY, true), work);
}

let hasWarned = false;

/** Calls the application's tracer or propagator, whose errors must not fail or repeat a job. */
function guard<Result>(work: () => Result): Result | undefined {
  try {
    return work();
  } catch (error) {
    if (!hasWarned) emitWarning('Tracing threw an error.', 'RRMQ_CALLBACK_FAILED', reasonOf(error));
    hasWarned = true;
    return undefined;
  }
}

/** Returns the names of the attributes that hold a trace context, in the W3C format and that of the registered propagator. */
export const listTraceAttributes = (): string[] => [
  'traceparent',
  'tracestate',
  'baggage',
  ...(guard(() => registry().propagation?.fields()) ?? []),
];

type Carrier = Record<string, string>;

const GETTER: TextMapGetter<Readonly<Carrier>> = {
  get: (carrier, name) => carrier[name],
  keys: (carrier) => Object.keys(carrier),
};

const SETTER: TextMapSetter<Carrier> = { set: (carrier, name, value) => (carrier[name] = value) };

function contextOf(values: ReadonlyMap<symbol, unknown>): Context {
  return {
    getValue: (key) => values.get(key),
    setValue: (key, value) => contextOf(new Map(values).set(key, value)),
    deleteValue: (key) => contextOf(new Map(values).set(key, undefined)),
  };
}

const ROOT = contextOf(new Map());

/** The fields of a message that spans record. */
interface TracedMessage {
  readonly id: string;
  readonly attributes: Readonly<Carrier>;
}

/** Returns the context in which a message was published. */
const creationContext = ({ attributes }: TracedMessage): Context =>
  guard(() => registry().propagation?.extract(ROOT, attributes, GETTER)) ?? ROOT;

function linksTo(context: Context, { id }: TracedMessage): Link[] {
  const span = context.getValue(SPAN_KEY) as Span | undefined;
  const attributes = { 'messaging.message.id': id };
  return span === undefined ? [] : [{ context: span.spanContext(), attributes }];
}

/** The span attributes that identify a client's cluster. */
export type ServerAttributes = Readonly<Record<string, string | number>>;

/** Describes the first configured URL. A span can cover requests to several nodes, so it cannot name the one that served it. */
export function describeServer([url]: readonly string[]): ServerAttributes {
  if (url === undefined) return {};
  const { hostname, port, protocol } = new URL(url);
  return {
    'server.address': hostname.replaceAll(/^\[|]$/g, ''),
    'server.port': Number(port || (protocol === 'https:' ? 443 : 80)),
  };
}

/** Adds the name of a job, if it has one, to the attributes of a span. */
export const withJobName = (
  attributes: ServerAttributes,
  name: string | undefined,
): ServerAttributes => (name === undefined ? attributes : { ...attributes, 'rrmq.job.name': name });

/** One span of a messaging operation on a topic. */
export class MessagingSpan {
  readonly #span: Span | undefined;
  readonly #context: Context;
  #hasEnded = false;

  /** Starts the span for publishing one message, or a batch of `count` messages. */
  static send(topic: string, server: ServerAttributes, count?: number): MessagingSpan {
    const attributes =
      count === undefined ? server : { ...server, 'messaging.batch.message_count': count };
    return new MessagingSpan('send', topic, { attributes });
  }

  /** Starts the span for a follow-up message or a flow step, which is sent later as part of another request. */
  static create(topic: string, server: ServerAttributes): MessagingSpan {
    return new MessagingSpan('create', topic, { attributes: server });
  }

  /** Starts the span for handling a message. The span continues the trace of the message's producer. */
  static process(topic: string, message: TracedMessage, server: ServerAttributes): MessagingSpan {
    const parent = creationContext(message);
    const attributes = {
      ...withJobName(server, message.attributes['name']),
      'messaging.message.id': message.id,
    };
    const links = linksTo(parent, message);
    return new MessagingSpan('process', topic, { attributes, links }, parent);
  }

  /** Starts the span for a `receive` call, which began at `startTime` and returned `messages`. */
  static receive(
    topic: string,
    messages: readonly TracedMessage[],
    startTime: Date,
    server: ServerAttributes,
  ): MessagingSpan {
    const links = messages.flatMap((message) => linksTo(creationContext(message), message));
    const attributes = { ...server, 'messaging.batch.message_count': messages.length };
    return new MessagingSpan('receive', topic, { attributes, links, startTime });
  }

  /** Starts the span for running the function of a durable step. */
  static step(topic: string, id: string, name: string): MessagingSpan {
    const attributes = {
      'messaging.destination.name': topic,
      'messaging.operation.type': 'process',
      'messaging.message.id': id,
      'rrmq.step.name': name,
    };
    return new MessagingSpan('step', name, { attributes });
  }

  private constructor(
    operation: Operation,
    subject: string,
    options: SpanOptions,
    parent = registry().context?.active() ?? ROOT,
  ) {
    const attributes: Attributes = {
      'messaging.system': 'rrmq',
      'messaging.operation.name': operation,
      'messaging.operation.type': operation,
      'messaging.destination.name': subject,
      ...options.attributes,
    };
    this.#span = guard(() =>
      registry()
        .trace?.getTracer('@rrmq/client')
        .startSpan(
          `${operation} ${subject}`,
          { ...options, kind: KINDS[operation], attributes },
          parent,
        ),
    );
    this.#context = parent.setValue(SPAN_KEY, this.#span);
  }

  /** Returns the message attributes that propagate this span's context, such as `traceparent`. */
  carrier(): Carrier {
    const carrier: Carrier = {};
    guard(() => registry().propagation?.inject(this.#context, carrier, SETTER));
    return carrier;
  }

  /** Runs `work` with this span active. */
  run<Result>(work: () => Result): Result {
    const { context } = registry();
    return context === undefined ? work() : context.with(this.#context, work);
  }

  /** Ends the span successfully, unless it has already ended. */
  end(messageId?: string): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    guard(() => {
      if (messageId !== undefined) this.#span?.setAttribute('messaging.message.id', messageId);
      this.#span?.end();
    });
  }

  /** Ends the span with an error, unless it has already ended. Never throws. */
  fail(error: unknown): void {
    if (this.#hasEnded) return;
    try {
      const name = error instanceof Error ? error.name : '_OTHER';
      this.#span?.setAttribute('error.type', error instanceof RrmqError ? error.code : name);
      if (error instanceof Error) this.#span?.recordException(error);
      this.#span?.setStatus({ code: STATUS_ERROR, message: reasonOf(error) });
    } catch {
      // A handler can throw anything, including a value that cannot be converted to a string.
      guard(() => this.#span?.setStatus({ code: STATUS_ERROR }));
    }
    this.end();
  }
}
