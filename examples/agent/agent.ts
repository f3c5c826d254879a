// The topic and the durable handler of the agent. A conversation is a chain of jobs with the same `dedupId`.
import { type Handler, defineTopic } from '@rrmq/client';
import * as z from 'zod';
import { type Message, askModel, tools } from './model.ts';

const DAY_MS = 86_400_000;

/** A job rolls over at this share of its limits, which leaves the rest for the reply that is running. */
const USAGE_MAX = 0.5;

/** A body can have 8 MiB. A history of this size leaves more than half of that for unread messages. */
const HISTORY_CHARACTERS_MAX = 1_000_000;

export const textSchema = z
  .string()
  .trim()
  .min(1, 'The message is empty.')
  .max(1000, 'A message can have at most 1000 characters.');

/** A value in the job's output, from which the page builds the whole chat. A string is a token of a reply. */
export type ChatEvent =
  | string
  | { kind: 'user' | 'tool' | 'failure'; text: string }
  | { kind: 'approval'; text: string; call: string };

/** What a job passes to the next one. The first job of a chat has an empty body. */
export interface Handover {
  readonly history?: readonly Message[];
  readonly unread?: readonly string[];
  /** The ID of the previous job. */
  readonly previous?: string;
}

// The short lease lets another worker take over soon after a crash. Retention keeps a chat's earlier jobs readable.
export const chats = defineTopic<Handover>('chats', {
  settings: { leaseMs: 3000, retention: { completedMs: 7 * DAY_MS } },
});

type Job = Parameters<Handler<Handover>>[0];

export async function converse(job: Job): Promise<void> {
  // A resumed handler rebuilds both lists from its body and from its recorded signals and steps.
  const history = [...(job.body.history ?? [])];
  const unread = [...(job.body.unread ?? [])];
  const read = (timeoutMs: number) => job.signals('message', { schema: textSchema, timeoutMs });
  // The chat of a redriven job may have a newer job, as whose duplicate a rollover would be dropped.
  const usageMax = job.redrives === 0 ? USAGE_MAX : Infinity;
  // A turn is one call of the model, so even a long series of tool calls can roll over.
  for (let turn = 1; job.usage < usageMax; turn++) {
    if (history.at(-1)?.role !== 'tool') {
      const text = unread.shift() ?? ((await read(DAY_MS).next()).value as string | undefined);
      if (text === undefined) return;
      job.emit({ kind: 'user', text });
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

  // Once this loop has ended, the job refuses further messages, and their senders wait for the next job.
  for await (const text of read(0)) unread.push(text);
  while (history.length > 1 && JSON.stringify(history).length > HISTORY_CHARACTERS_MAX)
    history.splice(0, Math.floor(history.length / 2));
  const handover = { history, unread, previous: job.id };
  job.publish(chats, handover, { dedupId: job.dedupId, dedupUntil: 'finished' });
}

async function callTool(job: Job, tool: keyof typeof tools, turn: number): Promise<Message> {
  // Each call has its own signal, so a second click cannot approve a later call, even in a later job.
  const call = `${job.id}-${turn}`;
  job.emit({ kind: 'approval', text: `Allow ${tool}?`, call });
  const isAllowed = await job.waitForSignal(`approval-${call}`, {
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
