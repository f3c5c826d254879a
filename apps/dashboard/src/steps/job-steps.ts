import type { V1ReplyOf } from '@rrmq/contract';
import { type JobStepBody, jsonMembers, propertySource } from '@rrmq/contract/internal';
import { type CallOptions, freshnessOf, messagePath, read, request } from '../api.ts';
import { changes } from '../polling.ts';

/** A step with the source text of its result and its description, which keeps large numbers exact. */
export type JobStep = Omit<JobStepBody, 'result'> & {
  readonly resultText: string | undefined;
  readonly descriptionText?: string | undefined;
};

export interface Job {
  readonly topic: string;
  readonly id: string;
  readonly state: string;
  readonly originalId?: string | undefined;
  /** The topic that moved the job to its dead-letter topic, if one did. */
  readonly failedIn?: string | undefined;
}

/** The results of one job can add up to many megabytes, so polling loads at most 100 KB of them per second on average. */
const POLLED_CHARS_PER_MS = 100;

/** A larger result is loaded only when the user opens it. */
const POLLED_RESULT_BYTES_MAX = 4096;

export interface StepList {
  readonly steps: readonly JobStep[];
  readonly unreadSignals?: V1ReplyOf<'listSteps'>['unreadSignals'];
}

/** The steps from a page's previous poll. */
export interface StepCache {
  latest?: { readonly version: string; readonly list: StepList; readonly freshUntilMs: number };
}

function parseStep(json: string): JobStep {
  const { result: _, ...step } = JSON.parse(json) as JobStepBody;
  const descriptionText = 'description' in step ? propertySource(json, 'description') : undefined;
  return { ...step, resultText: propertySource(json, 'result'), descriptionText };
}

async function* readPages({ topic, id }: Job, query: CallOptions['query'], signal: AbortSignal) {
  for (let cursor: string | null | undefined; cursor !== null;) {
    const options = { query: { ...query, cursor }, signal };
    const json: string = await (await request(`${messagePath(topic, id)}/steps`, options)).text();
    const { nextCursor, unreadSignals } = JSON.parse(json) as V1ReplyOf<'listSteps'>;
    const steps = jsonMembers(propertySource(json, 'steps') ?? '[]').map(({ source }) =>
      parseStep(source),
    );
    yield { steps, unreadSignals, chars: json.length };
    cursor = nextCursor;
  }
}

/** Loads all durable steps of a job, without their large results. */
export async function fetchSteps(
  job: Job,
  cache: StepCache,
  isStale: boolean,
  signal: AbortSignal,
): Promise<StepList> {
  const version = `${job.id} ${job.state} ${changes.value}`;
  const { latest } = cache;
  if (latest?.version === version && performance.now() < latest.freshUntilMs) return latest.list;
  const query = { maxResultBytes: POLLED_RESULT_BYTES_MAX, ...freshnessOf({ isStale }) };
  let list: StepList = { steps: [] };
  let chars = 0;
  for await (const page of readPages(job, query, signal)) {
    list = { steps: [...list.steps, ...page.steps], unreadSignals: page.unreadSignals };
    chars += page.chars;
  }
  cache.latest = { version, list, freshUntilMs: performance.now() + chars / POLLED_CHARS_PER_MS };
  return list;
}

export type ChildPage = V1ReplyOf<'listChildren'>;

/** Yields the failed children of a `calls` step. The node reads every child, so a page can be empty. */
export async function* readFailedChildren(
  { topic, id }: Job,
  step: string,
  signal: AbortSignal,
): AsyncGenerator<ChildPage> {
  for (let cursor: string | null | undefined; cursor !== null;) {
    const options = { query: { step, failed: 'true', cursor }, signal };
    const page: ChildPage = await read<'listChildren'>(
      `${messagePath(topic, id)}/children`,
      options,
    );
    yield page;
    cursor = page.nextCursor;
  }
}

/** Loads the source text of a result that `fetchSteps` left out. */
export async function fetchResult(
  job: Job,
  { name, order = 0, resultBytes }: JobStep,
  signal: AbortSignal,
): Promise<string> {
  // The node has already listed this step, so a local read finds it even without a leader.
  const query = {
    afterOrder: order > 0 ? order - 1 : undefined,
    maxResultBytes: resultBytes,
    consistency: 'local',
  };
  for await (const { steps } of readPages(job, query, signal)) {
    const found = steps.find((step) => step.name === name && (step.order ?? 0) === order);
    if (found?.resultText !== undefined) return found.resultText;
  }
  throw new Error(`The step “${name}” no longer has this result. Refresh the page.`);
}
