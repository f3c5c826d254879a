import { headers } from '@rrmq/contract';
import { closingQuote } from '@rrmq/contract/internal';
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
  listSchedules: [['schedules', '*', 'message', 'body']],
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

/** Implements the `rawJson` option for one event of a stream. Invalid JSON is left for the caller to report. */
export const quoteEventValues = (name: RawRequest['name'], json: string): string =>
  parseJson(json) === undefined ? json : quoteValues(json, BODY_PATHS[name] ?? []);

/** The paths as a tree. A node without children stands for a value to quote. */
type Tree = Map<string, Tree>;

function treeOf(paths: readonly Path[]): Tree {
  const root: Tree = new Map();
  for (const path of paths) {
    let node = root;
    for (const name of path) {
      const child: Tree = node.get(name) ?? new Map();
      node.set(name, child);
      node = child;
    }
  }
  return root;
}

/** Replaces the values at `paths` with their quoted source text. `json` must be valid, and is read only once. */
function quoteValues(json: string, paths: readonly Path[]): string {
  let result = '';
  let copied = 0;
  // Returns the offset of the comma or bracket that follows the value.
  const visit = (start: number, tree: Tree | undefined): number => {
    if (tree === undefined) return valueEnd(json, start);
    if (tree.size === 0) {
      const end = valueEnd(json, start);
      result += json.slice(copied, start) + JSON.stringify(json.slice(start, end));
      copied = end;
      return end;
    }
    let at = skipSpace(json, start);
    const open = json[at];
    const isEmpty = json[skipSpace(json, at + 1)] === (open === '[' ? ']' : '}');
    if ((open !== '[' && open !== '{') || isEmpty) return valueEnd(json, start);
    do {
      if (open === '[') at = visit(at + 1, tree.get('*'));
      else {
        const nameStart = json.indexOf('"', at);
        const nameEnd = closingQuote(json, nameStart);
        const name = json.slice(nameStart + 1, nameEnd);
        const child = tree.get(name.includes('\\') ? (JSON.parse(`"${name}"`) as string) : name);
        at = visit(json.indexOf(':', nameEnd) + 1, child ?? tree.get('*'));
      }
    } while (json[at] === ',');
    return skipSpace(json, at + 1);
  };
  if (paths.length > 0) visit(0, treeOf(paths));
  return result + json.slice(copied);
}

function skipSpace(json: string, start: number): number {
  let at = start;
  while (json.charCodeAt(at) <= 32) at++;
  return at;
}

/** Returns the offset of the comma or bracket that follows the value at `start`, or the end of the text. */
function valueEnd(json: string, start: number): number {
  let depth = 0;
  for (let at = start; at < json.length; at++) {
    const char = json[at];
    if (char === '"') at = closingQuote(json, at);
    else if (char === '{' || char === '[') depth++;
    else if (char === ',' ? depth === 0 : (char === '}' || char === ']') && depth-- === 0)
      return at;
  }
  return json.length;
}
