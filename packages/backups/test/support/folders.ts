import { once } from 'node:events';
import { type IncomingMessage, type ServerResponse, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { type S3Options, openS3Folder } from '../../src/index.ts';

export const MIB = 2 ** 20;

export const small = (): Readable => Readable.from([Buffer.from('content')]);

export const toOptions = (
  environment: S3Options['environment'],
  options: Partial<S3Options> = {},
): S3Options => ({ environment, signal: new AbortController().signal, ...options });

/** Starts a server with scripted responses, for the faults that no real store has on demand. */
export async function openScripted(
  handle: (request: IncomingMessage, response: ServerResponse) => unknown,
  options: Partial<S3Options> = {},
) {
  const server = createServer((request, response) => void handle(request, response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const environment = {
    AWS_ACCESS_KEY_ID: 'writer-key-id',
    AWS_SECRET_ACCESS_KEY: 'secret',
    AWS_REGION: 'us-east-1',
    AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
  };
  const openFolder = (prefix: string) =>
    openS3Folder(`s3://backups/${prefix}`, toOptions(environment, options));
  const dispose = (): void => server.close().closeAllConnections();
  return { server, openFolder, folder: await openFolder(''), [Symbol.dispose]: dispose };
}
