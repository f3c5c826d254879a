// The topics and the durable handler of the document pipeline. The Express and NestJS servers share this module.
import { setTimeout as delay } from 'node:timers/promises';
import { type Handler, defineTopic } from '@rrmq/client';
import * as z from 'zod';

const DAY_MS = 86_400_000;
const COOLING_OFF_MS = Number(process.env['COOLING_OFF_MS'] ?? 5000);

// These limits keep a job below 2,000 steps, and the result of `split` small.
const PAGES_MAX = 50;
const CHARACTERS_MAX = 10_000;

const split = (text: string): string[] => text.split(/\n\s*\n/);

const nameSchema = z
  .string()
  .regex(/^\P{C}{1,50}$/u, 'A name must have 1 to 50 printable characters.');

export const uploadSchema = z.object({
  customer: nameSchema,
  text: z
    .string()
    .trim()
    .min(1, 'The document is empty.')
    .max(CHARACTERS_MAX, `A document can have at most ${CHARACTERS_MAX} characters.`)
    .refine(
      (text) => split(text).length <= PAGES_MAX,
      `A document can have at most ${PAGES_MAX} pages.`,
    ),
});

export const approvalSchema = z.object({ by: nameSchema });

export type Outcome = { status: 'expired' } | { status: 'approved'; by: string; summary: string };
type Upload = z.infer<typeof uploadSchema>;

const settings = { leaseMs: 5000, dedupMs: DAY_MS, retention: { completedMs: 7 * DAY_MS } };
export const documents = defineTopic<Upload, Outcome>('documents', {
  schema: uploadSchema,
  settings,
});
/** Each job is the text of one page, and its result is the number of words. */
export const pages = defineTopic<string, number>('documents.pages', { settings });

/** Stands in for a request to a language model, which `signal` cancels. */
async function summarize(wordCounts: readonly number[], signal: AbortSignal): Promise<string> {
  await delay(10, undefined, { signal });
  const words = wordCounts.reduce((sum, count) => sum + count, 0);
  return `Pages: ${wordCounts.length}. Words: ${words}.`;
}

export async function processDocument(
  job: Parameters<Handler<Upload, Outcome>>[0],
): Promise<Outcome> {
  const texts = await job.step('split', () => split(job.body.text));
  const counts = await Promise.all(texts.map((text, i) => job.call(`page-${i + 1}`, pages, text)));
  // A real summary comes from a remote service, so this step has its own retries and timeout.
  const summary = await job.step('summarize', ({ signal }) => summarize(counts, signal), {
    maxFailures: 5,
    backoff: { initialMs: 1000 },
    timeoutMs: 30_000,
  });
  await job.progress(summary);
  const approval = await job.waitForSignal('approved', {
    schema: approvalSchema,
    timeoutMs: 3 * DAY_MS,
  });
  if (approval === undefined) return { status: 'expired' };
  await job.sleep('cooling-off', COOLING_OFF_MS);
  return { status: 'approved', by: approval.by, summary };
}
