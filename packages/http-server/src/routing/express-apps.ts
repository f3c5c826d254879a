import express, { type ErrorRequestHandler, type Express } from 'express';
import helmet from 'helmet';
import type { Logger } from 'pino';
import { REMOTE_PEER } from '../access/guard.ts';
import type { ServingNode } from '../node/serving-node.ts';
import { MALFORMED_PATH, INTERNAL_ERROR } from '../replies/errors.ts';
import { ErrorReply, jsonReply, headOf } from '../replies/reply.ts';
import type { ApiStyle, Route } from '../request/call.ts';
import { send } from '../wire/send.ts';
import { DASHBOARD_PATHS, Dashboard, TO_DASHBOARD } from './dashboard.ts';
import type { Metrics } from './metrics-page.ts';
import { PROBE_PATHS, serveProbe } from './probes.ts';
import type { RequestPipeline } from './request-pipeline.ts';
import { rootApi } from './root-api.ts';
import { v1Api } from './v1-api.ts';

export interface RouterParts {
  readonly node: ServingNode;
  readonly routes: readonly Route[];
  readonly pipeline: RequestPipeline;
  readonly metrics: Metrics;
  readonly dashboardFolder: string | undefined;
}

const METRICS_TYPE = 'text/plain; version=0.0.4; charset=utf-8';
const NOT_ADMIN = new ErrorReply('forbidden', 'This request requires admin access.');
const UNKNOWN_PATH = new ErrorReply(
  'unknown-path',
  'No endpoint has this path. See GET /v1/openapi.json for the list of endpoints.',
);

/** Creates the app for the client port, with all routes, the metrics and the probes. */
export function externalApp(parts: RouterParts): Express {
  const { node, routes } = parts;
  const app = newApp(parts);
  const apis = new Map(routes.map(({ row, api }) => [row.path, api]));
  for (const [path, api] of apis) mountPath(app, path, api, parts);
  if (parts.dashboardFolder !== undefined)
    mountDashboard(app, new Dashboard(node, parts.dashboardFolder));
  mountRepair(app, parts);
  mountFallbacks(app, '/v1', v1Api, node.log);
  mountFallbacks(app, '/', rootApi, node.log);
  return app;
}

/** Creates the app for the peer port, with only the metrics and the probes. */
export function internalApp(parts: RouterParts): Express {
  const app = newApp(parts);
  mountFallbacks(app, '/', rootApi, parts.node.log);
  return app;
}

/** Creates an app with the paths that both ports serve. */
function newApp({ node, metrics }: RouterParts): Express {
  const app = express();
  app.disable('x-powered-by');
  app.disable('etag');
  // Match paths exactly, like the routes that bypass Express.
  app.enable('strict routing');
  app.enable('case sensitive routing');
  // Disable HSTS, because a node that serves plain HTTP must not make browsers insist on HTTPS.
  app.use(helmet({ strictTransportSecurity: false }));
  app.get('/metrics', async (request, response) => {
    const verdict = await node.guard.authorizeAnyToken(request);
    if (verdict instanceof ErrorReply) return rootApi.send(request, response, verdict);
    const body = await metrics.text(verdict);
    send(response, { status: 200, head: headOf(METRICS_TYPE, body), body });
  });
  // Probe requests are normally handled before they reach Express. The probes are also mounted here so that Express
  // knows which HTTP methods these paths support.
  app.get(PROBE_PATHS, (request, response) => void serveProbe(node, request, response));
  return app;
}

function mountPath(app: Express, path: string, api: ApiStyle, parts: RouterParts): void {
  const byMethod = new Map<string, Route>();
  for (const route of parts.routes.filter(({ row }) => row.path === path)) {
    byMethod.set(route.row.method, route);
    if (route.supportsHead) byMethod.set('HEAD', route);
  }
  const allow = [...byMethod.keys()].join(', ');
  const wrongMethod = new ErrorReply(
    'method-not-allowed',
    `This path supports only these methods: ${allow}.`,
    ['Allow', allow],
  );
  app.route(path).all((request, response) => {
    const route = byMethod.get(request.method);
    if (route === undefined) api.send(request, response, wrongMethod);
    else parts.pipeline.serve(route, response, request.params);
  });
}

/** Mounts the requests with which nodes agree on a repair. They are not part of the public API. */
function mountRepair(app: Express, { node: { guard, info } }: RouterParts): void {
  const { repair } = info;
  if (repair === undefined) return;
  for (const step of ['permit', 'check'] as const) {
    app.post(`/repair/${step}`, async (request, response) => {
      if (!guard.admitsPeer(request)) return v1Api.send(request, response, REMOTE_PEER);
      if (!(await guard.isOperator(request))) return v1Api.send(request, response, NOT_ADMIN);
      const query = new URLSearchParams(request.url.split('?')[1]);
      send(response, jsonReply(200, await repair(step, query)));
    });
  }
}

function mountDashboard(app: Express, dashboard: Dashboard): void {
  app.get('/ui', (_, response) => send(response, TO_DASHBOARD));
  for (const path of DASHBOARD_PATHS) {
    app.get(path, (request, response) => dashboard.serve(path, request, response));
  }
}

/** Mounts the 404 handler and the error handler for `prefix`. */
function mountFallbacks(app: Express, prefix: string, api: ApiStyle, log: Logger): void {
  app.use(prefix, (request, response) => api.send(request, response, UNKNOWN_PATH));
  // Express recognizes an error handler by its four parameters.
  const failed: ErrorRequestHandler = (error: unknown, request, response, next) => {
    if (response.headersSent) return next(error);
    if (error instanceof URIError) return api.send(request, response, MALFORMED_PATH);
    log.error(
      { err: error, method: request.method, path: request.path },
      'request failed with an unexpected error',
    );
    api.send(request, response, INTERNAL_ERROR);
  };
  app.use(prefix, failed);
}
