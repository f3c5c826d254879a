import { type JobStepBody, type V1ReplyOf, jsonMembers, propertySource } from '@rrmq/contract';
import { freshnessOf, messagePath, request } from '../api.ts';
import { changes } from '../polling.ts';

/** A step with the source text of its result, which keeps large numbers exact. */
export type JobStep = Omit<JobStepBody, 'result'> & { readonly resultText: string | undefined };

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

/** The steps from a page's previous poll. */
export interface StepCache {
  latest?: { readonly version: string; readonly steps: JobStep[]; readonly freshUntilMs: number };
}

function parseStep(json: string): JobStep {
  const { result: _, ...step } = JSON.parse(json) as JobStepBody;
  return { ...step, resultText: propertySource(json, 'result') };
}

/** Loads all durable steps of a job. */
export async function fetchSteps(
  { topic, id, state }: Job,
  cache: StepCache,
  isStale: boolean,
  signal: AbortSignal,
): Promise<JobStep[]> {
  const version = `${id} ${state} ${changes.value}`;
  const { latest } = cache;
  if (latest?.version === version && performance.now() < latest.freshUntilMs) return latest.steps;
  const steps: JobStep[] = [];
  let chars = 0;
  for (let cursor: string | null | undefined; cursor !== null;) {
    const query = { cursor, ...freshnessOf({ isStale }) };
    const json: string = await (
      await request(`${messagePath(topic, id)}/steps`, { query, signal })
    ).text();
    steps.push(
      ...jsonMembers(propertySource(json, 'steps') ?? '[]').map(({ source }) => parseStep(source)),
    );
    cursor = (JSON.parse(json) as V1ReplyOf<'listSteps'>).nextCursor;
    chars += json.length;
  }
  cache.latest = { version, steps, freshUntilMs: performance.now() + chars / POLLED_CHARS_PER_MS };
  return steps;
}
