// What the chat's server and its workers share. A conversation is a chain of jobs with the same `dedupId`.
import { type Handler, defineTopic } from '@rrmq/client';
import * as z from 'zod';

export const DAY_MS = 86_400_000;

/** A job rolls over at this share of its limits, which leaves the rest for the reply that is running. */
const USAGE_MAX = 0.5;

/** A body can have 8 MiB. A history of this size leaves more than half of that for unread messages. */
const HISTORY_CHARACTERS_MAX = 1_000_000;

export const textSchema = z
  .string()
  .trim()
  .min(1, 'The message is empty.')
  .max(1000, 'A message can have at most 1000 characters.');

/** A value in the job's output, from which the page builds the whole chat. A string is a piece of a reply. */
export type ChatEvent =
  | string
  | { kind: 'user' | 'tool' | 'failure'; text: string }
  | { kind: 'tool'; tool: string; outcome: 'succeeded' | 'failed' | 'denied' };

/** A tool call that waits for the user's decision. */
export interface Approval {
  readonly signal: string;
  readonly tool: string;
  readonly input: unknown;
}

/** What a job passes to the next one. The first job of a chat has an empty body. */
export interface Handover<Entry = unknown> {
  readonly history?: readonly Entry[];
  readonly unread?: readonly string[];
  /** The ID of the previous job. */
  readonly previous?: string;
}

export type ChatJob<Entry = unknown> = Parameters<Handler<Handover<Entry>>>[0];

/** The short lease lets another worker take over soon after a crash. Retention keeps a chat's earlier jobs readable. */
export const defineChats = <Entry>(name: string) =>
  defineTopic<Handover<Entry>>(name, {
    settings: { leaseMs: 3000, retention: { completedMs: 7 * DAY_MS } },
  });

const listen = (job: ChatJob, timeoutMs: number) =>
  job.signals('message', { schema: textSchema, timeoutMs });

/** Takes the user's next message and shows it. Returns `undefined` if none has arrived for a day. */
export async function readMessage(job: ChatJob, unread: string[]): Promise<string | undefined> {
  const text = unread.shift() ?? ((await listen(job, DAY_MS).next()).value as string | undefined);
  if (text !== undefined) job.emit({ kind: 'user', text });
  return text;
}

/** The chat of a redriven job may have a newer job, as whose duplicate a rollover would be dropped. */
export const shouldRollOver = (job: ChatJob): boolean =>
  job.usage >= USAGE_MAX && job.redrives === 0;

/** Continues the chat in a new job, which gets the unread messages and the latest part of the history. */
export async function rollOver<Entry>(
  job: ChatJob,
  chats: ReturnType<typeof defineChats<Entry>>,
  { history, unread }: { history: Entry[]; unread: string[] },
): Promise<void> {
  // Once this loop has ended, the job refuses further messages, and their senders wait for the next job.
  for await (const text of listen(job, 0)) unread.push(text);
  while (JSON.stringify(history).length > HISTORY_CHARACTERS_MAX)
    history.splice(0, Math.ceil(history.length / 2));
  const handover = { history, unread, previous: job.id };
  job.publish(chats, handover, { dedupId: job.dedupId, dedupUntil: 'finished' });
}
