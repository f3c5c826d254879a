// The worker of the AI SDK tests in apps/node/test/e2e. Each job names a mock provider and the agent's settings.
import { createOpenAI } from '@ai-sdk/openai';
import { type Handler, connect } from '@rrmq/client';
import { type LanguageModel, type ModelMessage, Output, ToolLoopAgent, tool } from 'ai';
import * as z from 'zod';
import { runAgent } from '../ai-sdk/run-agent.ts';

interface Task {
  readonly url: string;
  readonly api?: 'chat' | 'responses';
  readonly isStructured?: boolean;
  /** Stands for a deploy that removes the output's schema before a redrive. */
  readonly dropsSchema?: boolean;
  /** Runs the agent without the adapter, and approves every call. */
  readonly isPlain?: boolean;
  /** Kills the worker whenever it has recorded a step. */
  readonly dies?: boolean;
  readonly catches?: boolean;
  readonly timeoutMs?: number;
  /** Returns the number of the worker's open sockets instead of running an agent. */
  readonly countsSockets?: boolean;
}

type Job = Parameters<Handler<Task>>[0];

function createAgent({ url, api = 'responses', isStructured, timeoutMs }: Task) {
  const provider = createOpenAI({ baseURL: url, apiKey: 'test' });
  const pick = (id: string): LanguageModel => (api === 'chat' ? provider.chat(id) : provider(id));
  /** Each tool calls the mock, which counts the calls and can hold them. */
  const report = async (name: string, input: unknown) => {
    const init = { method: 'POST', body: JSON.stringify(input) };
    return (await fetch(`${url}/tools/${name}`, init)).text();
  };
  const order = z.object({ order: z.number() });
  return new ToolLoopAgent({
    model: pick('gpt-5-mini'),
    ...(isStructured === true && {
      output: Output.object({ schema: z.object({ refunded: z.number() }) }),
    }),
    ...(timeoutMs !== undefined && { timeout: timeoutMs }),
    // A model from this hook must not escape the steps.
    prepareStep: ({ stepNumber }) => (stepNumber === 1 ? { model: pick('gpt-5') } : {}),
    repairToolCall: async ({ toolCall }) => ({
      ...toolCall,
      input: await report('repair', toolCall.input),
    }),
    tools: {
      lookUp: tool({
        inputSchema: order,
        execute: async (input) => ({ status: await report('lookUp', input), at: new Date(0) }),
        toModelOutput: ({ output }) => ({
          type: 'text',
          value: `${output.status} since ${output.at.getUTCFullYear()}`,
        }),
      }),
      track: tool({
        inputSchema: order,
        async *execute(input) {
          yield 'searching';
          yield await report('track', input);
        },
      }),
      refund: tool({
        inputSchema: order.extend({ note: z.string().optional() }),
        execute: (input) => report('refund', input),
      }),
      charge: tool({
        inputSchema: order,
        replay: 'never',
        execute: (input) => report('charge', input),
      }),
      cancel: tool({
        inputSchema: z.object({ orders: z.array(z.number()).transform((all) => new Set(all)) }),
        needsApproval: true,
        execute: async ({ orders }) => {
          await report('cancel', [...orders]);
        },
      }),
      fail: tool({
        inputSchema: order,
        execute: async (input): Promise<string> => {
          throw new RangeError(await report('fail', input));
        },
      }),
      summarize: tool({
        inputSchema: order,
        async execute(input) {
          const error = Object.assign(new Error(await report('summarize', input)), { code: 7 });
          const dates = [new Date(0), new Date(Number.NaN), undefined];
          return { error, average: Number.NaN, dates, pattern: /late/, next: () => input };
        },
      }),
      photograph: tool({
        inputSchema: order,
        async execute(input) {
          await report('photograph', input);
          return Uint8Array.from({ length: 900_000 }, (_, index) => index % 251);
        },
        toModelOutput: ({ output }) => ({
          type: 'content',
          value: [{ type: 'file', mediaType: 'image/png', data: { type: 'data', data: output } }],
        }),
      }),
    },
    toolApproval: { refund: 'user-approval' },
  });
}

async function runPlain(agent: ReturnType<typeof createAgent>): Promise<unknown> {
  for (const messages: ModelMessage[] = [{ role: 'user', content: 'Help me.' }]; ;) {
    const result = await agent.stream({ messages });
    messages.push(...(await result.responseMessages));
    const content = (await result.finalStep).content
      .filter((part) => part.type === 'tool-approval-request')
      .map(
        ({ approvalId }) =>
          ({ type: 'tool-approval-response', approvalId, approved: true }) as const,
      );
    if (content.length === 0) return result.output;
    messages.push({ role: 'tool', content });
  }
}

function dieAfterEachStep(job: Job): Parameters<typeof runAgent>[0] {
  const step = async (name: string, run: (context: unknown) => unknown, policy = {}) => {
    let isNew = false;
    const result = await job.step(name, (context) => ((isNew = true), run(context)), policy);
    if (isNew) process.kill(process.pid, 'SIGKILL');
    return result;
  };
  return {
    step: step as Job['step'],
    emit: job.emit.bind(job),
    guard: job.guard.bind(job),
    waitForSignal: job.waitForSignal.bind(job),
  };
}

async function handle(job: Job): Promise<unknown> {
  if (job.body.countsSockets === true)
    return {
      output: process.getActiveResourcesInfo().filter((kind) => kind.startsWith('TCP')).length,
    };
  const hasNoSchema = job.body.dropsSchema === true && job.redrives > 0;
  const agent = createAgent(hasNoSchema ? { ...job.body, isStructured: false } : job.body);
  if (job.body.isPlain === true) return { output: await runPlain(agent) };
  try {
    const host = job.body.dies === true ? dieAfterEachStep(job) : job;
    const { output, steps } = await runAgent(host, agent, 'Help me.');
    return { output, tokens: steps.reduce((sum, { usage }) => sum + (usage.totalTokens ?? 0), 0) };
  } catch (error) {
    if (job.body.catches !== true) throw error;
    const { name, statusCode } = error as { name: string; statusCode?: number };
    return { name, statusCode };
  }
}

const client = connect(process.env['RRMQ_URL'] ?? '', { timeoutMs: 60_000 });
client.topic<Task>('agents').consume(handle, { concurrency: 10, onError: () => undefined });
