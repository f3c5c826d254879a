// The topic and the durable handler of the agent. One job holds one conversation.
import { type Handler, defineTopic } from '@rrmq/client';
import * as z from 'zod';
import { type Message, askModel, tools } from './model.ts';

const DAY_MS = 86_400_000;

export const textSchema = z
  .string()
  .trim()
  .min(1, 'The message is empty.')
  .max(1000, 'A message can have at most 1000 characters.');

/** A value in the job's output, from which the page builds the whole chat. A string is a token of a reply. */
export type ChatEvent =
  | string
  | { kind: 'user' | 'tool'; text: string }
  | { kind: 'approval'; text: string; call: number };

// The short lease lets another worker take over soon after a crash.
export const chats = defineTopic('chats', {
  settings: { leaseMs: 3000, retention: { completedMs: 7 * DAY_MS } },
});

type Job = Parameters<Handler<unknown>>[0];

export async function converse(job: Job): Promise<void> {
  // A resumed handler rebuilds the history from its recorded signals and steps.
  const history: Message[] = [];
  for await (const text of job.signals('message', { schema: textSchema, timeoutMs: DAY_MS })) {
    job.emit({ kind: 'user', text });
    history.push({ role: 'user', text });
    while (history.at(-1)?.role !== 'assistant') {
      const reply = await job.step(
        `reply-${history.length}`,
        ({ signal }) => askModel(history, (token) => job.emit(token), signal),
        { maxFailures: 5 },
      );
      history.push(reply);
      if (reply.tool) history.push(await callTool(job, reply.tool, history.length));
    }
  }
}

async function callTool(job: Job, tool: keyof typeof tools, call: number): Promise<Message> {
  job.emit({ kind: 'approval', text: `Allow ${tool}?`, call });
  // Each call has its own signal, so a second click cannot approve a later call.
  const isAllowed = await job.waitForSignal(`approval-${call}`, {
    schema: z.boolean(),
    timeoutMs: DAY_MS,
  });
  if (isAllowed !== true) {
    job.emit({ kind: 'tool', text: `${tool} was not allowed.` });
    return { role: 'tool', text: 'The user did not allow this call.' };
  }
  const text = await job.step(`tool-${call}`, tools[tool], { maxFailures: 5 });
  job.emit({ kind: 'tool', text: `${tool} returned ${Math.round(text.length / 1000)} KB.` });
  return { role: 'tool', text };
}
