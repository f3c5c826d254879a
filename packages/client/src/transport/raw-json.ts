import { headers } from '@rrmq/contract';
import { jsonMembers } from '@rrmq/contract/internal';
import { RrmqError } from '../common/error.ts';
import { type RawReply, parseJson } from './reply.ts';
import type { RawRequest } from './transport.ts';

/** The property names that lead to a body, result or progress value. `*` matches every item of an array. */
type Path = readonly string[];

const VALUES = ['body', 'result', 'progress'];

const SCHEDULE: readonly Path[] = [['message', 'body']];

/** Where each response holds the application's JSON values. */
const BODY_PATHS: Partial<Record<RawRequest['name'], readonly Path[]>> = {
  pop: [['message']],
  getMessage: VALUES.map((name) => [name]),
  peekMessages: VALUES.map((name) => ['messages', '*', name]),
  searchCluster: VALUES.map((name) => ['messages', '*', name]),
  getFlow: [['steps', '*', 'progress']],
  listSteps: [['steps', '*', 'result']],
  watchJob: [['result'], ['progress']],
  readOutput: [['value']],
  watchFlow: [['steps', '*', 'progress']],
  waitForMany: [...VALUES.map((name) => ['job', name]), ['flow', 'steps', '*', 'progress']],
  getFlowStep: [['result'], ['progress']],
  getDependencies: [['dependencies', '*', 'result']],
  receive: [
    ['messages', '*', 'body'],
    ['messages', '*', 'bodies', '*'],
  ],
  getSchedule: SCHEDULE,
  putSchedule: SCHEDULE,
  pauseSchedule: SCHEDULE,
  resumeSchedule: SCHEDULE,
};

/**
 * Implements the `rawJson` option. Sends the request with `exchange`, and replaces each JSON body in the response with
 * a string that holds its source text. The code that decodes responses therefore needs no knowledge of the option.
 */
export async function exchangeRawJson(
  request: RawRequest,
  exchange: (request: RawRequest) => Promise<RawReply | RrmqError>,
): Promise<RawReply | RrmqError> {
  const paths = BODY_PATHS[request.name];
  if (paths === undefined) return exchange(request);
  // The binary format would move large JSON bodies out of the response text.
  const plain = { ...request.headers, [headers.acceptEncoding]: 'identity' };
  const reply = await exchange({ ...request, headers: plain });
  if (reply instanceof RrmqError || reply.status >= 300 || parseJson(reply.body) === undefined)
    return reply;
  return { ...reply, body: quoteValues(reply.body, paths) };
}

/** Implements the `rawJson` option for one event of a stream. */
export const quoteEventValues = (name: RawRequest['name'], json: string): string =>
  quoteValues(json, BODY_PATHS[name] ?? []);

/** Replaces the values at `paths` with their quoted source text. */
function quoteValues(json: string, paths: readonly Path[]): string {
  if (paths.some((path) => path.length === 0)) return JSON.stringify(json);
  let [result, copied] = ['', 0];
  for (const { name, source, start } of jsonMembers(json)) {
    const inner = paths.flatMap(([step, ...rest]) => (step === name || step === '*' ? [rest] : []));
    if (inner.length === 0) continue;
    result += json.slice(copied, start) + quoteValues(source, inner);
    copied = start + source.length;
  }
  return result + json.slice(copied);
}
