import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { headers } from '@rrmq/contract';
import { decodeWorkerName } from '@rrmq/contract/internal';

const WORKER = headers.worker.toLowerCase();

/** The last name is cached on the connection, because decoding it for every request costs 2% of the leader's time. */
const LAST_NAME = Symbol('lastWorkerName');

type Named = Socket & {
  [LAST_NAME]?: { readonly text: string; readonly name: string | undefined };
};

/** Returns the name in the request's `RRMQ-Worker` header, or `undefined` if the header is absent or invalid. */
export function workerOf({ request }: { readonly request: IncomingMessage }): string | undefined {
  const text = request.headers[WORKER];
  if (typeof text !== 'string') return undefined;
  const socket: Named = request.socket;
  const last = socket[LAST_NAME];
  if (last?.text === text) return last.name;
  const name = decodeWorkerName(text);
  socket[LAST_NAME] = { text, name };
  return name;
}
