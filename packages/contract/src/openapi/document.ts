import { componentSchemas } from './components.ts';
import { endpointsById } from './examples.ts';
import { operationOf } from './operations.ts';
import type { OpenApiDocument, Operation } from './specification.ts';

const DESCRIPTION = `RRMQ is a replicated message queue with an HTTP API. Any node accepts any request under \`/v1\` and forwards it to the leader if necessary.

Errors under \`/v1\` have the type \`application/problem+json\`. \`code\` identifies the error, \`outcome\` indicates whether the request may have taken effect, and \`retryable\` indicates whether the request may succeed later.`;

const tags: Readonly<Record<string, string>> = {
  Topics: 'A topic is a named queue with its own settings.',
  Messages: 'Publish, receive, settle and inspect messages, and manage dead letters.',
  Steps: 'Durable steps let a job record its progress, wait and resume.',
  Flows: 'A flow is a graph of messages in which each step waits for its dependencies.',
  Subscriptions: 'A subscription copies messages from one topic to another (fan-out).',
  Schedules:
    'A schedule publishes a message according to a cron expression, at a fixed interval, or once at a given time.',
  Activity:
    'See what is wrong now, which workers are connected, and what happened in the last hour.',
  Tokens: 'Client tokens control who can use the API.',
  Cluster: 'Inspect the cluster, change its membership and transfer leadership.',
  Backups: 'Save or restore all data in a cluster as a single stream.',
  Documents: 'Every node serves a machine-readable description of this API.',
  Seed: 'The root API consists of five endpoints outside `/v1`. The behavior of these endpoints does not change between releases. Any node serves `GET /status` and `GET /topic`. Requests to the other three endpoints must be sent to the leader. A follower rejects such requests and returns the URL of the leader in the `RRMQ-Leader` header.\n\nEvery error has the body `{"success":false}` and the header `RRMQ-Error: <code>: <text>`. After a 408 or 500, the request may have taken effect. Any other error means that nothing was changed. If a retry reaches the same node while the request that returned 408 is still pending, the node returns the result of that request. A later retry runs as a new request.',
};

/** Builds the OpenAPI document for `/v1` and the root API. `version` is the RRMQ version to report. */
export function openApiDocument(version: string): OpenApiDocument {
  const paths: Record<string, Record<string, Operation>> = {};
  for (const [id, row] of endpointsById) {
    const path = row.path.replaceAll(/:(\w+)/g, '{$1}');
    paths[path] = { ...paths[path], [row.method.toLowerCase()]: operationOf(id, row) };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'RRMQ',
      version,
      description: DESCRIPTION,
      license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
    },
    servers: [{ url: '/' }],
    tags: Object.entries(tags).map(([name, description]) => ({ name, description })),
    paths,
    components: {
      schemas: componentSchemas(),
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
    },
  };
}
