import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import { setImmediate } from 'node:timers/promises';
import { type EndpointName, type V1EndpointName, V1_BODY_BYTES_MAX } from '@rrmq/contract';
import type { PathParams, Route } from './call.ts';
import { TO_DASHBOARD } from './dashboard.ts';
import type { RouterParts } from './express-apps.ts';
import { serveProbe } from './probes.ts';
import { MALFORMED_PATH } from './refusals.ts';
import { Refusal, type Reply } from './reply.ts';
import { readBody } from './request-body.ts';
import { send } from './send.ts';
import { RELAYED_PATH } from './slow-clients/relayed-answers.ts';

/**
 * Routes that are found without Express. Some carry messages: Express takes five times as long for one as all else
 * together. With the others clients begin: a connection that left `fast-http` does not come back, and Express is not
 * loaded yet when a node begins to listen.
 */
const DIRECT: readonly (V1EndpointName | `seed.${EndpointName}`)[] = [
  'seed.createTopic',
  'seed.publish',
  'seed.pop',
  'seed.status',
  'seed.listTopics',
  'putTopic',
  'publishMessages',
  'receive',
  'settle',
  'ack',
  'nack',
  'release',
  'reject',
  'extend',
  'streamMessages',
];

/** A path of a table: as it stands, or with its one parameter, a topic, between its two ends. */
interface Pattern {
  readonly method: string;
  readonly start: string;
  readonly end: string;
  readonly hasParam: boolean;
}

const NO_PARAMS: PathParams = {};
const NO_CONTENT: Reply = { status: 204, head: [], body: '' };

/** Finds what answers a request: a direct route, a probe, or else Express. */
export class Router {
  readonly #parts: RouterParts;
  readonly #direct: readonly (Pattern & { readonly route: Route })[];
  #loading: Promise<Apps> | undefined;
  #apps: Apps | undefined;

  constructor(parts: RouterParts) {
    this.#parts = parts;
    const routes = DIRECT.flatMap((name) => parts.routes.filter((route) => route.name === name));
    this.#direct = routes.map((route) => ({ ...patternOf(route.row), route }));
  }

  serve(port: keyof Apps, request: IncomingMessage, response: ServerResponse): void {
    if (port === 'external' && this.serveDirect(request, response)) return;
    if (port === 'external' && this.#wantsDashboard(request)) return send(response, TO_DASHBOARD);
    if (serveProbe(this.#parts.node, request, response)) return;
    if (this.#apps !== undefined) this.#apps[port](request, response);
    else void this.loadExpress().then((apps) => apps[port](request, response));
  }

  /** A person has opened the node's address in a browser: programs, also those that take HTML, get the greeting. */
  #wantsDashboard({ method, url, headers }: IncomingMessage): boolean {
    const isPerson =
      headers.accept?.startsWith('text/html') === true && 'accept-language' in headers;
    return isPerson && method === 'GET' && url === '/' && this.#parts.dashboardFolder !== undefined;
  }

  /** Serves a request that needs no Express; `false`, and nothing is done, for all others. */
  serveDirect(request: IncomingMessage, response: ServerResponse): boolean {
    const { node, callPath } = this.#parts;
    const { method, url = '' } = request;
    for (const pattern of this.#direct) {
      if (pattern.method !== method || !url.startsWith(pattern.start)) continue;
      const segment = segmentBetween(url, pattern);
      if (segment === undefined) continue;
      const topic = decodeSegment(segment);
      if (topic === undefined) pattern.route.dialect.send(request, response, MALFORMED_PATH);
      else callPath.serve(pattern.route, response, pattern.hasParam ? { topic } : NO_PARAMS);
      return true;
    }
    if (method !== 'POST' || withoutQuery(url) !== RELAYED_PATH) return false;
    readBody(request, node.bodyBudget, V1_BODY_BYTES_MAX, (body) => {
      if (!(body instanceof Refusal)) node.leaseRenewer.relayed.told(body.toString('latin1'));
      send(response, NO_CONTENT);
    });
    return true;
  }

  /** Express makes a start longer, so it is loaded afterwards, or by the first request that needs it. */
  loadExpress(): Promise<Apps> {
    this.#loading ??= this.#load();
    return this.#loading;
  }

  /** Loads in steps: all at once would keep heartbeats and callers waiting on a slow machine. */
  async #load(): Promise<Apps> {
    await import('express');
    await setImmediate();
    await import('helmet');
    await setImmediate();
    const apps = await import('./express-apps.ts');
    const external = apps.externalApp(this.#parts);
    await setImmediate();
    this.#apps = { external, internal: apps.internalApp(this.#parts) };
    return this.#apps;
  }
}

type Apps = Readonly<Record<'external' | 'internal', RequestListener>>;

function patternOf({ method, path }: { method: string; path: string }): Pattern {
  const colon = path.indexOf(':');
  if (colon === -1) return { method, start: path, end: '', hasParam: false };
  const slash = path.indexOf('/', colon);
  const end = slash === -1 ? '' : path.slice(slash);
  return { method, start: path.slice(0, colon), end, hasParam: true };
}

/** The parameter as it stands in the path; empty when the path has none. `undefined`: this is another path. */
function segmentBetween(url: string, { start, end, hasParam }: Pattern): string | undefined {
  const rest = withoutQuery(url.slice(start.length));
  if (!rest.endsWith(end)) return undefined;
  const segment = rest.slice(0, rest.length - end.length);
  const isWrong = hasParam ? segment === '' || segment.includes('/') : segment !== '';
  return isWrong ? undefined : segment;
}

function withoutQuery(rest: string): string {
  const mark = rest.indexOf('?');
  return mark === -1 ? rest : rest.slice(0, mark);
}

/** Text from a path segment; `undefined` when it is not percent-encoded UTF-8. */
function decodeSegment(segment: string): string | undefined {
  if (/^[\w.~-]*$/.test(segment)) return segment;
  try {
    return decodeURIComponent(segment);
  } catch {
    return undefined;
  }
}
