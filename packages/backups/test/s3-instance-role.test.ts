// The metadata service is enabled only in this file. Its endpoint is set first and is never removed,
// so that not even a request which outlives its test can reach the default address.
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type S3Options, openS3Folder } from '../src/index.ts';
import { openScripted, toOptions } from './support/folders.ts';

type Handler = (request: IncomingMessage, response: ServerResponse) => unknown;

const HOUR_MS = 3_600_000;

/** Responds like a metadata service that requires a session token. */
const serveRole: Handler = ({ method, url = '', headers }, response) => {
  if (method === 'PUT') return response.end('session');
  if (headers['x-aws-ec2-metadata-token'] !== 'session') return response.writeHead(401).end();
  if (url.endsWith('/')) return response.end('backups');
  const Expiration = new Date(Date.now() + HOUR_MS).toISOString();
  return response.end(
    JSON.stringify({ AccessKeyId: 'role', SecretAccessKey: 'hush', Token: 'token', Expiration }),
  );
};

let metadata = serveRole;
let authorization: string | undefined;
let mock: Disposable;

beforeAll(async () => {
  const scripted = await openScripted((request, response) => {
    if (request.url?.startsWith('/latest/')) return metadata(request, response);
    authorization = request.headers.authorization;
    return response.end('<ListBucketResult/>');
  });
  mock = scripted;
  const url = `http://127.0.0.1:${(scripted.server.address() as AddressInfo).port}`;
  process.env['AWS_EC2_METADATA_SERVICE_ENDPOINT'] = url;
  process.env['AWS_ENDPOINT_URL'] = url;
  process.env['AWS_EC2_METADATA_DISABLED'] = 'false';
});

afterAll(() => {
  process.env['AWS_EC2_METADATA_DISABLED'] = 'true';
  mock[Symbol.dispose]();
});

async function list(options?: Partial<S3Options>): Promise<unknown> {
  authorization = undefined;
  return (await openS3Folder('s3://backups', toOptions(process.env, options))).list('');
}

const FAULTS: [string, Handler][] = [
  ['is throttled', (_, response) => response.writeHead(429).end()],
  ['is unavailable', (_, response) => response.writeHead(503).end()],
  [
    'has no role yet',
    ({ method }, response) => response.writeHead(method === 'PUT' ? 200 : 404).end(),
  ],
  ['closes the connection', (request) => request.socket.destroy()],
  ['sends no JSON', (_, response) => response.end('busy')],
];

describe('an instance role', () => {
  it.each(FAULTS)('is asked again if the metadata service %s at first', async (_, fault) => {
    // Each attempt starts with the request for a session token.
    let attempts = 0;
    metadata = (request, response) => {
      if (request.method === 'PUT') attempts += 1;
      return (attempts > 1 ? serveRole : fault)(request, response);
    };
    await list();
    expect(authorization).toContain('Credential=role/');
  });

  it('may take more than a second to respond', async () => {
    metadata = (request, response) =>
      setTimeout(() => serveRole(request, response), request.method === 'PUT' ? 1200 : 0);
    await list();
    expect(authorization).toContain('Credential=role/');
  });

  it.each<[string, Handler]>([...FAULTS, ['stays silent', () => undefined]])(
    'can come back if the metadata service %s for long',
    async (_, fault) => {
      metadata = fault;
      await expect(list({ stallMs: 400 })).rejects.toMatchObject({
        message: expect.stringContaining('no credentials are available'),
        isTransient: true,
      });
    },
  );

  it('does not delay a shutdown', async () => {
    const stop = new AbortController();
    const reason = new Error('stop');
    metadata = (_, response) => response.writeHead(429).end(() => stop.abort(reason));
    await expect(list({ signal: stop.signal })).rejects.toBe(reason);
  });
});
