// The topic and the durable handler of the agent.
import { randomUUID } from 'node:crypto';
import * as z from 'zod';
import {
  type ChatJob,
  DAY_MS,
  defineChats,
  readMessage,
  rollOver,
  shouldRollOver,
} from './chats.ts';
import { type Message, askModel, tools } from './model.ts';

export const chats = defineChats<Message>('chats');

export async function converse(job: ChatJob<Message>): Promise<void> {
  // A resumed handler rebuilds both lists from its body and from its recorded signals and steps.
  const history = [...(job.body.history ?? [])];
  const unread = [...(job.body.unread ?? [])];
  // A turn is one call of the model, so even a long series of tool calls can roll over.
  for (let turn = 1; !shouldRollOver(job); turn++) {
    if (history.at(-1)?.role !== 'tool') {
      const text = await readMessage(job, unread);
      if (text === undefined) return;
      history.push({ role: 'user', text });
    }
    try {
      const reply = await job.step(
        `reply-${turn}`,
        ({ emit, signal }) => askModel(history, emit, signal),
        { maxFailures: 5 },
      );
      history.push(reply);
      if (reply.tool) history.push(await callTool(job, reply.tool, turn));
    } catch {
      // The step has used up its retries, and the job's timeline shows its errors.
      const text = 'Sorry, I could not answer that.';
      job.emit({ kind: 'failure', text });
      history.push({ role: 'assistant', text });
    }
  }
  await rollOver(job, chats, { history, unread });
}

async function callTool(job: ChatJob, tool: keyof typeof tools, turn: number): Promise<Message> {
  // A job keeps early signals. With a random name, no signal can approve a call before it is shown.
  const token = await job.step(`token-${turn}`, () => randomUUID());
  const isAllowed = await job.waitForSignal(`approval-${token}`, {
    description: { tool, input: {} },
    schema: z.boolean(),
    timeoutMs: DAY_MS,
  });
  if (isAllowed !== true) {
    job.emit({ kind: 'tool', text: `${tool} was not allowed.` });
    return { role: 'tool', text: 'The user did not allow this call.' };
  }
  const text = await job.step(`tool-${turn}`, tools[tool], { maxFailures: 5 });
  job.emit({ kind: 'tool', text: `${tool} returned ${Math.round(text.length / 1000)} KB.` });
  return { role: 'tool', text };
}
