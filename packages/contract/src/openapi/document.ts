import { componentSchemas } from './components.ts';
import { rowsById } from './examples.ts';
import { operationOf } from './operations.ts';
import type { OpenApiDocument, Operation } from './specification.ts';

const DESCRIPTION = `A replicated message queue over HTTP. Any node answers any call, or names the one that does.

Every refusal under \`/v1\` is an \`application/problem+json\` with a \`code\` to decide by; \`outcome\` says whether anything may have been done, and \`retryable\` whether it may succeed later.`;

const tags: Readonly<Record<string, string>> = {
  Topics: 'Named queues and their settings.',
  Messages: 'Publishing, receiving and settling; dead letters.',
  Subscriptions: 'Copies of messages for other topics.',
  Schedules: 'Messages that are published at times to come.',
  Tokens: 'Who may call.',
  Cluster: 'The nodes, and who of them leads.',
  Backups: 'All that a cluster holds, as one stream.',
  Documents: 'What describes this API.',
  Seed: 'The small API at the root, which never changes. `GET /status` and `GET /topic` are answered by every node, what changes something by the leader only: a follower refuses it, and names the leader in `RRMQ-Leader`. Every refusal says why in `RRMQ-Error`.',
};

/** The OpenAPI document of all calls, made from the two tables. `version`: that of the node's program. */
export function openApiDocument(version: string): OpenApiDocument {
  const paths: Record<string, Record<string, Operation>> = {};
  for (const [id, row] of rowsById) {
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
