import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { type RrmqClient, connect } from '@rrmq/client';
import type * as Embedded from '../../../apps/node/src/embedded/index.ts';

/** The built module. The sources cannot run, because the worker thread loads the server bundle. */
export const EMBEDDED_FILE = fileURLToPath(
  new URL('../../../apps/node/dist/embedded.cjs', import.meta.url),
);

export const { startEmbedded } = createRequire(import.meta.url)(EMBEDDED_FILE) as typeof Embedded;

export type EmbeddedQueue = Embedded.EmbeddedQueue;

interface Connected extends AsyncDisposable {
  readonly queue: EmbeddedQueue;
  readonly client: RrmqClient;
}

/** Starts an embedded queue and connects a client to it. */
export async function startConnected(options?: Embedded.EmbeddedOptions): Promise<Connected> {
  const queue = await startEmbedded(options);
  const client = connect(queue.url);
  const close = async (): Promise<void> => {
    await client.close();
    await queue.close();
  };
  return { queue, client, [Symbol.asyncDispose]: close };
}

/** Returns the bodies of a topic's ready messages. */
export async function readyBodies(client: RrmqClient, topic: string): Promise<unknown[]> {
  const bodies: unknown[] = [];
  for await (const { body } of client.topic(topic).peek({ state: 'ready' })) bodies.push(body);
  return bodies;
}
