import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import { setImmediate } from 'node:timers/promises';
import {
  type EndpointName,
  type V1EndpointName,
  V1_BODY_BYTES_MAX,
  v1Endpoints,
} from '@rrmq/contract';
import { FAST_ROUTES } from '@rrmq/contract/internal';
import { REMOTE_PEER } from '../access/guard.ts';
import { MALFORMED_PATH } from '../replies/errors.ts';
import { ErrorReply, type Reply } from '../replies/reply.ts';
import type { PathParams, Route } from '../request/call.ts';
import { readBody } from '../wire/request-body.ts';
import { send } from '../wire/send.ts';
import { RELAYED_PATH } from '../wire/slow-clients/relayed-responses.ts';
import { TO_DASHBOARD } from './dashboard.ts';
import type { RouterParts } from './express-apps.ts';
import { RESTORING, serveProbe } from './probes.ts';

/** The routes that bypass Express, which would also move their connection off `fast-http` permanently. */
const DIRECT: readonly (V1EndpointName | `seed.${EndpointName}`)[] = [
  'seed.createTopic',
  'seed.publish',
  'seed.pop',
  'seed.status',
  'seed.listTopics',
  ...FAST_ROUTES,
];

/** Reads that bypass Express only for the SDKs. Other clients may be browsers, which need the headers that Helmet adds. */
const DIRECT_FOR_SDKS: readonly string[] = FAST_ROUTES.filter(
  (name) => v1Endpoints[name].answeredBy === 'any-node',
);

/** Matches the URLs of an endpoint. The groups of `url` capture the path parameters in `names`. */
interface Pattern {
  readonly method: string;
  readonly url: RegExp;
  readonly names: readonly string[];
}

const NO_CONTENT: Reply = { status: 204, head: [], body: '' };

/** Dispatches each request to a route that bypasses Express, to a health probe, or to Express. */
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
    if (this.#parts.node.info.isRestoring?.() === true) {
      if (!serveProbe(this.#parts.node, request, response)) send(response, RESTORING);
      return;
    }
    if (port === 'external' && this.serveDirect(request, response)) return;
    if (port === 'external' && this.#wantsDashboard(request)) return send(response, TO_DASHBOARD);
    if (serveProbe(this.#parts.node, request, response)) return;
    if (this.#apps !== undefined) this.#apps[port](request, response);
    else void this.loadExpress().then((apps) => apps[port](request, response));
  }

  /**
   * Returns whether a person opened the node's URL in a browser. Programs get the JSON greeting, even if their `Accept`
   * header allows HTML.
   */
  #wantsDashboard({ method, url, headers }: IncomingMessage): boolean {
    const isBrowser =
      headers.accept?.startsWith('text/html') === true && 'accept-language' in headers;
    return (
      isBrowser && method === 'GET' && url === '/' && this.#parts.dashboardFolder !== undefined
    );
  }

  /** Serves the request if its route bypasses Express. Otherwise, returns `false` without touching the request. */
  serveDirect(request: IncomingMessage, response: ServerResponse): boolean {
    const { node, pipeline } = this.#parts;
    const { method, url = '' } = request;
    for (const pattern of this.#direct) {
      const match = pattern.method === method ? pattern.url.exec(url) : null;
      if (match === null) continue;
      if (DIRECT_FOR_SDKS.includes(pattern.route.name) && !isSdk(request)) return false;
      const params = decodeParams(pattern, match);
      if (params === undefined) pattern.route.api.send(request, response, MALFORMED_PATH);
      else pipeline.serve(pattern.route, response, params);
      return true;
    }
    if (method !== 'POST' || withoutQuery(url) !== RELAYED_PATH) return false;
    readBody(request, node.bodyBudget, { bodyBytesMax: V1_BODY_BYTES_MAX }, (body) => {
      if (!node.guard.admitsPeer(request)) return send(response, REMOTE_PEER);
      if (!(body instanceof ErrorReply))
        node.leaseRenewer.relayed.handleReport(body.toString('latin1'));
      send(response, NO_CONTENT);
    });
    return true;
  }

  /** Loads Express. To keep startup fast, this happens after startup or on the first request that needs Express. */
  loadExpress(): Promise<Apps> {
    this.#loading ??= this.#load();
    return this.#loading;
  }

  /** Loads the modules one at a time, so that heartbeats and requests are not delayed on a slow machine. */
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

const isSdk = ({ headers }: IncomingMessage): boolean =>
  headers['user-agent']?.startsWith('rrmq-') === true;

type Apps = Readonly<Record<'external' | 'internal', RequestListener>>;

function patternOf({ method, path }: { method: string; path: string }): Pattern {
  const names = Array.from(path.matchAll(/:(\w+)/g), ([, name = '']) => name);
  return { method, names, url: new RegExp(`^${path.replaceAll(/:\w+/g, '([^/?]+)')}(?:\\?|$)`) };
}

function decodeParams({ names }: Pattern, match: RegExpExecArray): PathParams | undefined {
  const params: Record<string, string> = {};
  for (const [at, name] of names.entries()) {
    const value = decodeSegment(match[at + 1] ?? '');
    if (value === undefined) return undefined;
    params[name] = value;
  }
  return params;
}

function withoutQuery(rest: string): string {
  const mark = rest.indexOf('?');
  return mark === -1 ? rest : rest.slice(0, mark);
}

/** Decodes a path segment. Returns `undefined` if the segment is not valid percent-encoded UTF-8. */
function decodeSegment(segment: string): string | undefined {
  if (/^[\w.~-]*$/.test(segment)) return segment;
  try {
    return decodeURIComponent(segment);
  } catch {
    return undefined;
  }
}
