// Signs requests with the signer of the AWS SDK for JavaScript.
import { createHash, createHmac } from 'node:crypto';
import { SignatureV4 } from '@smithy/signature-v4';
import { type Answer, FORM_TYPE, JSON_TYPE, type TestNode, startNode } from './test-node.ts';

export type Texts = Readonly<Record<string, string>>;

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

export interface Unsigned {
  readonly method: string;
  readonly path?: string;
  readonly query?: Texts;
  readonly headers: Texts;
  readonly body?: string;
}

export interface Signed {
  readonly method: string;
  readonly target: string;
  readonly headers: Texts;
  readonly body: string;
}

export interface SignOptions {
  readonly signingDate?: Date;
  readonly signingRegion?: string;
  readonly signingService?: string;
  readonly unsignableHeaders?: Set<string>;
  /** Puts the signature into the query string, with this lifetime in seconds. */
  readonly expiresIn?: number;
}

class Sha256 {
  readonly #hash;

  constructor(key?: string | ArrayBuffer | ArrayBufferView) {
    this.#hash = key === undefined ? createHash('sha256') : createHmac('sha256', key as string);
  }

  update(data: Uint8Array): void {
    this.#hash.update(data);
  }

  async digest(): Promise<Uint8Array> {
    return this.#hash.digest();
  }
}

export async function sign(
  credentials: Credentials,
  { method, path = '/', query = {}, headers, body = '' }: Unsigned,
  options: SignOptions = {},
): Promise<Signed> {
  const signer = new SignatureV4({
    credentials,
    region: 'eu-west-1',
    service: 'sqs',
    sha256: Sha256,
  });
  const request = { method, protocol: 'http:', hostname: '', path, query, headers, body };
  const signed = await (options.expiresIn === undefined
    ? signer.sign(request, options)
    : signer.presign(request, options));
  const search = new URLSearchParams(signed.query as Texts).toString();
  const target = search === '' ? path : `${path}?${search}`;
  return { method, target, headers: signed.headers, body };
}

export const ADMIN = { Authorization: 'Bearer the-admin-token' };
export const SECRETS = { adminToken: 'the-admin-token', clusterSecret: 'the-cluster-secret' };

/** Starts a node that requires tokens and has the given queues. */
export async function startSecuredNode(...queues: string[]): Promise<TestNode> {
  const node = await startNode(SECRETS);
  for (const QueueName of queues) await node.json('CreateQueue', { QueueName }, ADMIN);
  return node;
}

export const createKey = (node: TestNode, scopes: string[], ttlMs?: number): Promise<Credentials> =>
  node.v1<Credentials>('POST', '/tokens', { name: 'app', scopes, ttlMs, accessKey: true }, ADMIN);

export const jsonRequest = ({ port }: TestNode, action: string, input: object): Unsigned => ({
  method: 'POST',
  headers: {
    host: `127.0.0.1:${port}`,
    'content-type': JSON_TYPE,
    'x-amz-target': `AmazonSQS.${action}`,
  },
  body: JSON.stringify(input),
});

export const formRequest = ({ port }: TestNode, Action: string, fields: Texts): Unsigned => ({
  method: 'POST',
  headers: { host: `127.0.0.1:${port}`, 'content-type': FORM_TYPE },
  body: new URLSearchParams({ Action, ...fields }).toString(),
});

export const getRequest = ({ port }: TestNode, Action: string, fields: Texts): Unsigned => ({
  method: 'GET',
  headers: { host: `127.0.0.1:${port}` },
  query: { Action, ...fields },
});

export const transmit = (
  node: TestNode,
  { method, target, body, headers }: Signed,
): Promise<Answer> => node.send(method, target, body, headers);
