// Renders the contract's examples as curl commands with their responses.
import { type Example, examplesOf } from '../../packages/contract/src/openapi/examples.ts';
import type { Place } from '../../packages/contract/src/openapi/specification.ts';
import { anchorOf, fenced, titleOf } from './markdown.ts';

/** A response that has fewer characters than this takes less time to read than a link takes to follow. */
const LINKED_LENGTH_MIN = 60;

/** Renders examples in reading order, and leaves out the responses that show no new field. */
export class Examples {
  private readonly shown: { readonly operation: string; readonly answer: unknown }[] = [];

  render(place: Place): string[] {
    return examplesOf(place.operation.operationId).flatMap((example) => {
      const response = this.renderResponse(example);
      const isFamiliar = response.length > 0 && response.every((block) => !block.startsWith('```'));
      if (isFamiliar && repeatsSection(place, example)) return response;
      return [example.title ?? [], fenced('sh', curlOf(place, example)), response].flat();
    });
  }

  private renderResponse({ operation, answer, like, status }: Example): string[] {
    if (like !== undefined) return [pointTo(like, status)];
    if (answer === undefined) return [];
    const json = JSON.stringify(shortenLists(answer));
    const earlier = this.shown.find((each) => hasNoNewField(answer, each.answer));
    if (earlier?.operation === operation) return [];
    if (earlier !== undefined && json.length >= LINKED_LENGTH_MIN)
      return [pointTo(earlier.operation, status)];
    this.shown.push({ operation, answer });
    return [fenced('json', json)];
  }
}

/** Checks whether the route and the table already show everything in a request. */
function repeatsSection({ operation }: Place, { title, query, body, text }: Example): boolean {
  // An application acks more often than it does anything else, so that call keeps its example.
  if (operation.operationId === 'ack') return false;
  const isShorthand = operation.description?.includes('Shorthand for') === true;
  return isShorthand || [title, query, body, text].every((part) => part === undefined);
}

function pointTo(operation: string, status: number): string {
  const title = titleOf(operation);
  return `Returns ${status} in the format of [${title}](#${anchorOf(title)}).`;
}

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;

/** Returns the path of each field. The items of a list share one path, and a job's body has no fields of the API. */
function listPaths(value: unknown, at = ''): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => listPaths(item, `${at}[]`));
  if (!isObject(value) || at.endsWith('.body')) return [];
  return Object.entries(value).flatMap(([name, field]) =>
    [`${at}.${name}`].concat(listPaths(field, `${at}.${name}`)),
  );
}

function hasNoNewField(answer: unknown, earlier: unknown): boolean {
  if (!isObject(answer) || !isObject(earlier)) return false;
  if (Object.keys(answer).length !== Object.keys(earlier).length) return false;
  const known = new Set(listPaths(earlier));
  return listPaths(answer).every((path) => known.has(path));
}

/** Keeps the first and the last object of each list, and the others only if they show a further field. */
function shortenLists(value: unknown): unknown {
  if (!isObject(value)) return value;
  if (!Array.isArray(value))
    return Object.fromEntries(
      Object.entries(value).map(([name, each]) => [name, shortenLists(each)]),
    );
  const items: unknown[] = value.map(shortenLists);
  if (items.length <= 2 || !items.every(isObject)) return items;
  const shown = new Set(listPaths([items[0], items.at(-1)]));
  return items.filter((item, index) => {
    const { size } = shown;
    for (const path of listPaths([item])) shown.add(path);
    return index === 0 || index === items.length - 1 || shown.size > size;
  });
}

/** Base URL used in the examples. It is the address of the first node that `rrmq dev` starts. */
const BASE = 'http://127.0.0.1:7001';
/** Wider examples would scroll sideways. */
const LINE_MAX = 80;

/** Formats an example as a curl command. */
function curlOf({ method, path }: Place, example: Example): string {
  const { params = {}, query, body, text } = example;
  const url = BASE + path.replaceAll(/\{(\w+)\}/g, (_, name: string) => params[name] ?? '');
  const data = body === undefined ? text : formatJson(body, '  ', "  -d ''".length);
  const isImplied = method === (data === undefined ? 'GET' : 'POST');
  const type = body === undefined ? {} : { 'Content-Type': 'application/json' };
  const target = query === undefined ? url : `'${url}?${query}'`;
  const parts = [
    `curl ${isImplied ? '' : `-X ${method} `}${target}`,
    ...Object.entries({ ...type, ...example.headers }).map(
      ([name, value]) => `-H '${name}: ${value}'`,
    ),
    ...(data === undefined ? [] : [`-d '${data}'`]),
    ...(example.operation === 'saveBackup' ? ['-o rrmq.backup'] : []),
    ...(example.operation === 'restoreBackup' ? ['-T rrmq.backup'] : []),
  ];
  const line = parts.join(' ');
  return line.length <= LINE_MAX ? line : parts.join(' \\\n  ');
}

/** Formats a value on one line if it fits beside `usedColumns` other characters, and otherwise one member per line. */
function formatJson(value: unknown, indent: string, usedColumns: number): string {
  const line = JSON.stringify(value);
  if (!isObject(value) || usedColumns + line.length <= LINE_MAX) return line;
  const inner = `${indent}  `;
  const isList = Array.isArray(value);
  const members = Object.entries(value).map(([name, member]) => {
    const start = isList ? inner : `${inner}${JSON.stringify(name)}: `;
    return start + formatJson(member, inner, `${start},`.length);
  });
  return `${isList ? '[' : '{'}\n${members.join(',\n')}\n${indent}${isList ? ']' : '}'}`;
}
