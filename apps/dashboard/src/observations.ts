// Loads the problems, the workers, the chart history and diagnoses, which depend on the leader's memory.
import { call } from './api.ts';

/** The outcome of a request that a page can do without. */
export interface Attempt<Value> {
  readonly value?: Value;
  readonly error?: unknown;
}

/** Returns an error instead of throwing it, so that the rest of a page works without a leader. */
export const attempt = <Value>(request: Promise<Value>): Promise<Attempt<Value>> =>
  request.then(
    (value) => ({ value }),
    (error: unknown) => ({ error }),
  );

/** Without a leader, these requests must fail before the next poll is due. */
const TIMEOUT_MS = 2000;

export const fetchHistory = (topic: string | undefined, signal: AbortSignal) =>
  call<'getHistory'>('history', { query: { topic, timeoutMs: TIMEOUT_MS }, signal });

/** Diagnoses the topic or the message at `path`. */
export const fetchDiagnosis = (path: string, signal: AbortSignal) =>
  call<'diagnoseTopic'>(`${path}/diagnosis`, { query: { timeoutMs: TIMEOUT_MS }, signal });

export const fetchWorkers = (topic: string | undefined, signal: AbortSignal) =>
  call<'listWorkers'>('workers', { query: { topic, timeoutMs: TIMEOUT_MS }, signal });

export const fetchProblems = (topic: string | undefined, signal: AbortSignal) =>
  attempt(call<'listProblems'>('problems', { query: { topic, timeoutMs: TIMEOUT_MS }, signal }));

/** Loads all current problems, and up to `ended` of those that have ended in the last day. */
export function fetchProblemsWithEnded(
  topic: string | undefined,
  ended: number,
  signal: AbortSignal,
) {
  const query = { topic, ended, timeoutMs: TIMEOUT_MS };
  return attempt(call<'listProblems'>('problems', { query, signal }));
}
