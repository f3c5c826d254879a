import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { type RrmqClient, connect } from '@rrmq/client';

interface EmbeddedOptions {
  readonly dataDir?: string | undefined;
  readonly port?: number | undefined;
  readonly frozenAt?: Date | number | undefined;
  readonly resume?: boolean | undefined;
  readonly logLevel?:
    | 'trace'
    | 'debug'
    | 'info'
    | 'warn'
    | 'error'
    | 'fatal'
    | 'silent'
    | undefined;
  readonly onError?: ((error: Error) => void) | undefined;
}

interface AdvanceOptions {
  readonly waitForConsumers?: boolean | undefined;
  readonly timeoutMs?: number | undefined;
  readonly hangMs?: number | undefined;
}

interface IdleOptions {
  readonly topics?: readonly (string | { readonly name: string })[] | undefined;
  readonly timeoutMs?: number | undefined;
}

export interface EmbeddedQueue extends AsyncDisposable {
  readonly url: string;
  now(): Promise<Date>;
  advance(ms: number, options?: AdvanceOptions): Promise<void>;
  idle(options?: IdleOptions): Promise<void>;
  close(): Promise<void>;
}

/** What tests expect of the built module. The server's `embedded-types.test.ts` checks that it has these types. */
interface EmbeddedModule {
  readonly startEmbedded: (options?: EmbeddedOptions) => Promise<EmbeddedQueue>;
}

/** The built module. The sources cannot run, because the worker thread loads the server bundle. */
export const EMBEDDED_FILE = fileURLToPath(
  new URL('../../../apps/node/dist/embedded.cjs', import.meta.url),
);

export const { startEmbedded } = createRequire(import.meta.url)(EMBEDDED_FILE) as EmbeddedModule;

interface Connected extends AsyncDisposable {
  readonly queue: EmbeddedQueue;
  readonly client: RrmqClient;
}

/** Starts an embedded queue and connects a client to it. */
export async function startConnected(options?: EmbeddedOptions): Promise<Connected> {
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
