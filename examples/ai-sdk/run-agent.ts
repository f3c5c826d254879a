// Runs an unchanged AI SDK agent in an RRMQ job. You can copy this file into your project.
//
// Each model call and each tool call is a durable step. A resumed job runs the agent's loop again, and
// gets the recorded results instead of repeating the calls.
import { createHash, randomUUID } from 'node:crypto';
import { type Handler, RetryLater, type StepContext } from '@rrmq/client';
import {
  APICallError,
  type InferGenerateOutput,
  type LanguageModel,
  type ModelMessage,
  type Output,
  type StepResult,
  type ToolApprovalResponse,
  type ToolExecutionOptions,
  ToolLoopAgent,
  type ToolLoopAgentSettings,
  type ToolSet,
  gateway,
  wrapLanguageModel,
} from 'ai';
import * as z from 'zod';

/** Each emitted value counts toward the job's output limit, so tokens are joined for this long. */
const JOIN_MS = 100;
/** Keeps a joined value far below its limit of 1 MiB. */
const JOIN_CHARACTERS_MAX = 16_384;
const DESCRIPTION_BYTES_MAX = 16_384;
/** Bounds a faulty `Retry-After`. A daily quota can ask for a wait of this length. */
const RETRY_AFTER_MS_MAX = 86_400_000;

/** The result of a tool with `replay: 'never'` whose worker has crashed during the call. */
const INTERRUPTED = {
  outcome: 'failed',
  name: 'Error',
  message: 'The call was interrupted, and may already have taken effect.',
} as const;

type Job = Pick<Parameters<Handler<unknown>>[0], 'emit' | 'guard' | 'step' | 'waitForSignal'>;
type Context = Record<string, unknown>;
type Model = ReturnType<typeof wrapLanguageModel>;
type ModelParams = Parameters<Model['doStream']>[0];
type ModelStream = Awaited<ReturnType<Model['doStream']>>['stream'];
type Part = ModelStream extends ReadableStream<infer Each> ? Each : never;
type Answer<Spec extends Output.Output> = [Spec] extends [never]
  ? string
  : InferGenerateOutput<Spec>;
type Tool = ToolSet[string];
type Settings = ToolLoopAgentSettings<unknown, ToolSet, Context, Output.Output>;

/** A value in the job's output. A string is the next piece of the model's text. */
type AgentEvent =
  | string
  | { kind: 'tool'; tool: string; toolCallId: string; outcome: 'succeeded' | 'failed' | 'denied' };

/** The description of an approval's signal. An input that does not fit is the result of the step `inputStep`. */
type ApprovalRequest = { tool: string; toolCallId: string } & (
  | { input: unknown }
  | { inputStep: string }
);

const decisionSchema = z.union([
  z.boolean().transform((approved) => ({ approved })),
  z.strictObject({ approved: z.boolean(), reason: z.string().exactOptional() }),
]);

export interface AgentResult<Value, Tools extends ToolSet, Runtime extends Context> {
  /** The final text, or the structured output. */
  readonly output: Value;
  /** The prompt and all responses. To continue the conversation, append a message and pass them as the next prompt. */
  readonly messages: ModelMessage[];
  /** The AI SDK's result for each model call, which includes its token usage. */
  readonly steps: StepResult<Tools, Runtime>[];
}

/**
 * Runs the agent until it has answered, and waits for a signal whenever a tool needs approval.
 * `name` prefixes the step names, so each run in one job needs its own. `options` are the agent's call options.
 */
export async function runAgent<
  Options,
  Tools extends ToolSet,
  Runtime extends Context,
  Spec extends Output.Output,
>(
  job: Job,
  agent: ToolLoopAgent<Options, Tools, Runtime, Spec>,
  prompt: string | ModelMessage[],
  { name = 'agent', options }: { name?: string; options?: Options } = {},
): Promise<AgentResult<Answer<Spec>, Tools, Runtime>> {
  const run = new DurableRun(job, name);
  // The wrappers keep the types of the tools and the output, which the compiler cannot follow.
  const settings = run.wrapSettings(agent.settings as unknown as Settings);
  const durable = new ToolLoopAgent(settings) as unknown as typeof agent;
  const messages: ModelMessage[] =
    typeof prompt === 'string' ? [{ role: 'user', content: prompt }] : [...prompt];
  const steps: StepResult<Tools, Runtime>[] = [];
  for (let next = prompt; ; next = [...messages]) {
    const call = { prompt: next, options } as Parameters<typeof agent.stream>[0];
    const result = await durable.stream(call);
    for await (const part of result.stream) if (part.type === 'error') throw part.error;
    const responses = await result.responseMessages;
    messages.push(...responses);
    steps.push(...(await result.steps));
    const content = await run.requestApprovals(responses);
    if (content.length === 0) return { output: await run.readOutput(result), messages, steps };
    messages.push({ role: 'tool', content });
  }
}

/** Names and records the steps of one call of `runAgent`. */
class DurableRun {
  readonly #job: Job;
  readonly #prefix: string;
  readonly #uses = new Map<string, number>();
  #timeoutMs: number | undefined;
  #turn = 0;

  constructor(job: Job, prefix: string) {
    this.#job = job;
    this.#prefix = prefix;
  }

  wrapSettings(settings: Settings): Settings {
    return {
      ...settings,
      // By default, the AI SDK prints each error that `runAgent` throws.
      onError: settings.onError ?? (() => undefined),
      // The agent's own hooks run first, because they can replace the model and the tools.
      prepareCall: async (given) => {
        const call = ((await settings.prepareCall?.(given)) ?? given) as Settings;
        const tools = Object.entries(call.tools ?? {});
        const repair = call.repairToolCall ?? call.experimental_repairToolCall;
        // A timer around the whole run would end a resumed run at another point, so it limits each step instead.
        const {
          totalMs,
          stepMs = totalMs,
          ...timeout
        } = typeof call.timeout === 'number' ? { totalMs: call.timeout } : (call.timeout ?? {});
        this.#timeoutMs = stepMs;
        return {
          ...call,
          timeout,
          maxRetries: 0,
          tools: Object.fromEntries(tools.map(([key, tool]) => [key, this.#wrapTool(key, tool)])),
          prepareStep: async (step) => {
            const changes = await call.prepareStep?.(step);
            return { ...changes, model: this.#wrapModel(changes?.model ?? step.model) };
          },
          // A repair usually calls a model, and a second one could change arguments that have been approved.
          ...(repair && {
            repairToolCall: (invalid) => {
              const name = this.#nameStep('repair', invalid.toolCall);
              const run = (): unknown => repair(invalid);
              return this.#job.step(name, run, { maxFailures: 1 });
            },
          }),
        } as Awaited<ReturnType<NonNullable<Settings['prepareCall']>>>;
      },
    };
  }

  /** A retry of the job would only replay an invalid output, so a step makes the error final. */
  async readOutput<Value>(result: { output: PromiseLike<Value> }): Promise<Value> {
    try {
      return await result.output;
    } catch (error) {
      const fail = (): never => {
        throw error;
      };
      const name = `${this.#prefix}:output`;
      // With the guard, a redriven job can leave out the step once a deploy has changed the schema.
      await this.#job.guard(name);
      return this.#job.step(name, fail, { maxFailures: 1 });
    }
  }

  /** Waits for a decision on each call that needs one. All of them are open at the same time. */
  async requestApprovals(responses: readonly ModelMessage[]): Promise<ToolApprovalResponse[]> {
    const { content = '' } = responses.findLast(({ role }) => role === 'assistant') ?? {};
    const parts = typeof content === 'string' ? [] : [...content];
    const requests = parts.flatMap((part) => {
      if (part.type !== 'tool-approval-request' || part.isAutomatic === true) return [];
      const calls = parts.filter((each) => each.type === 'tool-call');
      const call = calls.findLast(({ toolCallId }) => toolCallId === part.toolCallId);
      // The approver sees the arguments as JSON, before the tool's schema has transformed them.
      return call ? [{ ...call, ...part, input: part.inputSchemaInput ?? call.input }] : [];
    });
    const decisions = await Promise.all(
      requests.map(async (request) => ({ request, decision: await this.#ask(request) })),
    );
    return decisions.map(({ request: { approvalId, toolName, toolCallId, ...call }, decision }) => {
      if (!decision.approved)
        this.#job.emit({
          kind: 'tool',
          tool: toolName,
          toolCallId,
          outcome: 'denied',
        } satisfies AgentEvent);
      const providerExecuted = call.providerExecuted === true;
      return { type: 'tool-approval-response', approvalId, providerExecuted, ...decision };
    });
  }

  async #ask(call: { toolName: string; toolCallId: string; input: unknown }) {
    const { toolName: tool, toolCallId, input } = call;
    const name = this.#nameStep('ask', call);
    // A job keeps early signals. With a random name, no signal can approve a call before it is shown.
    const token = await this.#job.step(name, () => randomUUID());
    let description: ApprovalRequest = { tool, toolCallId, input };
    if (Buffer.byteLength(JSON.stringify(description)) > DESCRIPTION_BYTES_MAX) {
      // A shortened input could hide the part that matters.
      description = { tool, toolCallId, inputStep: `${name}:input` };
      await this.#job.step(description.inputStep, () => input);
    }
    return this.#job.waitForSignal(`approval-${token}`, { schema: decisionSchema, description });
  }

  #wrapModel(given: LanguageModel): Model {
    const provider = globalThis.AI_SDK_DEFAULT_PROVIDER ?? gateway;
    return wrapLanguageModel({
      model: typeof given === 'string' ? provider.languageModel(given) : given,
      middleware: {
        wrapStream: async ({ model, params }) => {
          const parts = await this.#job.step(
            `${this.#prefix}:model-${++this.#turn}`,
            (step): Promise<unknown> => callModel(model, params, step).catch(throwModelError),
            { retryOn: isRetryable, timeoutMs: this.#timeoutMs },
          );
          return { stream: toStream(parts as Part[]) };
        },
      },
    });
  }

  #wrapTool(toolName: string, tool: Tool): Tool {
    if (tool.execute === undefined) return tool;
    const execute = async (input: unknown, options: ToolExecutionOptions<Context>) => {
      const { toolCallId } = options;
      const name = this.#nameStep('tool', { toolName, toolCallId });
      const attempt = async ({ emit, signal }: StepContext) => {
        const abortSignal = AbortSignal.any([signal, options.abortSignal ?? signal]);
        const mayRun = tool.replay !== 'never' || (await this.#isFirstRun(name));
        const result = mayRun
          ? await callTool(() => tool.execute?.(input as never, { ...options, abortSignal }))
          : INTERRUPTED;
        emit({
          kind: 'tool',
          tool: toolName,
          toolCallId,
          outcome: result.outcome,
        } satisfies AgentEvent);
        // A tool's own conversion could need what JSON leaves out.
        return tool.toModelOutput ? result : (toStorable(result) as typeof result);
      };
      const result = await this.#job.step(name, attempt, {
        maxFailures: 1,
        timeoutMs: this.#timeoutMs,
      });
      if (result.outcome === 'succeeded') return result.output;
      throw Object.assign(new Error(result.message), { name: result.name });
    };
    return { ...tool, execute };
  }

  /** Records that a step has started, and returns whether no earlier run has done so. */
  async #isFirstRun(name: string): Promise<boolean> {
    let isFirst = false;
    await this.#job.step(`${name}:start`, () => (isFirst = true));
    return isFirst;
  }

  /** Parallel calls can start in any order, so a name depends on the call's ID. Providers reuse IDs, and some are long. */
  #nameStep(kind: string, { toolName, toolCallId }: { toolName: string; toolCallId: string }) {
    const id = createHash('sha256').update(toolCallId).digest('hex').slice(0, 8);
    const tool = toolName.replaceAll(/[^\w-]/g, '_').slice(0, 40);
    const name = `${this.#prefix}:${kind}-${this.#turn}:${tool}:${id}`;
    const uses = (this.#uses.get(name) ?? 0) + 1;
    this.#uses.set(name, uses);
    return uses === 1 ? name : `${name}-${uses}`;
  }
}

/** Reads a whole response, and emits its text meanwhile. Throws unless the response is complete. */
async function callModel(model: Model, params: ModelParams, step: StepContext): Promise<Part[]> {
  const parts: Part[] = [];
  let text = '';
  const flush = () => {
    if (text !== '') step.emit(text);
    text = '';
  };
  const { stream } = await model.doStream({ ...params, abortSignal: step.signal });
  const timer = setInterval(flush, JOIN_MS);
  try {
    for await (const part of stream) {
      if (part.type === 'error') throw part.error;
      if (part.type === 'text-delta') text += part.delta;
      if (text.length >= JOIN_CHARACTERS_MAX) flush();
      appendPart(parts, part);
    }
  } finally {
    clearInterval(timer);
  }
  if (!parts.some((part) => part.type === 'finish' && part.finishReason.unified !== 'interrupted'))
    throw new Error("The model's response ended before it was complete.");
  flush();
  return parts;
}

/** Joins consecutive deltas, which would make the step's result many times larger than its text. */
function appendPart(parts: Part[], part: Part): void {
  const last = parts.at(-1);
  const isPlainDelta = 'delta' in part && part.providerMetadata === undefined;
  if (isPlainDelta && last?.type === part.type && last.id === part.id) last.delta += part.delta;
  else parts.push({ ...part });
}

function toStream(parts: readonly Part[]): ModelStream {
  return new ReadableStream({
    start(controller) {
      for (const part of parts) {
        // A step restores dates and bytes, but a URL becomes a string.
        const data = part.type === 'file' || part.type === 'reasoning-file' ? part.data : undefined;
        if (data?.type === 'url') data.url = new URL(data.url);
        controller.enqueue(part);
      }
      controller.close();
    },
  });
}

/** The agent's timeout is final, and so is an error response if the provider says so. A broken stream is retried. */
function isRetryable(error: unknown): boolean {
  const verdict = Object(error) as { name?: string; statusCode?: number; isRetryable?: boolean };
  if (verdict.name === 'TimeoutError') return false;
  return (verdict.statusCode ?? 0) < 400 || verdict.isRetryable !== false;
}

/** Throws the error of a model call, with the delay that the provider has asked for. */
function throwModelError(error: unknown): never {
  // The AI Gateway wraps the error that has the response.
  const response = [error, (error as Error | undefined)?.cause].find((each) =>
    APICallError.isInstance(each),
  );
  if (response === undefined) throw error;
  // A recorded error has limited room, and the prompt could displace the status code.
  Object.assign(response, { requestBodyValues: undefined });
  const { 'retry-after': after = '', 'retry-after-ms': afterMs = '' } =
    response.responseHeaders ?? {};
  const delays = [Number(afterMs), Number(after) * 1000, Date.parse(after) - Date.now()];
  const delayMs = delays.find((each) => each > 0);
  if (delayMs === undefined || !isRetryable(error)) throw error;
  throw new RetryLater(Math.min(Math.ceil(delayMs), RETRY_AFTER_MS_MAX), response.message, {
    cause: error,
  });
}

/** Runs a tool. The AI SDK shows a tool's error to the model, so the error is recorded in full, as a result. */
async function callTool(execute: () => unknown) {
  try {
    let output = await execute();
    // Only the last value of a streaming tool is its result.
    if (Symbol.asyncIterator in Object(output)) {
      const values = output as AsyncIterable<unknown>;
      output = undefined;
      for await (const value of values) output = value;
    }
    return { outcome: 'succeeded', output } as const;
  } catch (thrown) {
    if (thrown instanceof Error)
      return { outcome: 'failed', name: thrown.name, message: thrown.message } as const;
    const message = typeof thrown === 'string' ? thrown : JSON.stringify(thrown);
    return { outcome: 'failed', name: '', message } as const;
  }
}

/** A step refuses a value that JSON would lose, such as an error or `NaN`. This replaces it with what the model would see. */
function toStorable(value: unknown, parents: readonly unknown[] = []): unknown {
  if (typeof value === 'function' || typeof value === 'symbol') return undefined;
  if (typeof value === 'number' || value instanceof Date)
    return Number.isFinite(Number(value)) ? value : null;
  if (typeof value !== 'object' || value === null || parents.includes(value)) return value;
  const isRestored = [Map, Set, ArrayBuffer].some((Class) => value instanceof Class);
  if (isRestored || ArrayBuffer.isView(value) || 'toJSON' in value) return value;
  const convert = (each: unknown) => toStorable(each, [...parents, value]);
  if (Array.isArray(value)) return Array.from(value, (each) => convert(each) ?? null);
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, convert(each)]));
}
