import { readFile } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { endianness } from 'node:os';

/** Shorter answers arrive within a second on any usable line, and are not tracked. */
export const LONG_BYTES_MIN = 16 * 1024;

/**
 * Whether a client takes what was written for it. Node.js hears nothing of that for long: the system takes megabytes at
 * once, and more only when it has got rid of a good part.
 */
export class ClientProgress {
  readonly #socket: Socket;
  #arrivedBytes: number | undefined;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** Whether anything has arrived since this was asked last. */
  async hasAdvanced(): Promise<boolean> {
    const socket = this.#socket;
    if (socket.destroyed) return false;
    const connection = connectionOf(socket);
    const queue = (await SendQueues.read()).of(connection);
    const before = this.#arrivedBytes;
    this.#arrivedBytes = socket.bytesWritten - socket.writableLength - (queue?.unsentBytes ?? 0);
    // Node.js does not say how much of a pending write is left, so the estimate may fall, too.
    return this.#arrivedBytes !== before;
  }
}

/** Ends the connection of a client that has taken nothing for `idleMs`, or for half of it at least. */
export function endWhenIdle(response: ServerResponse, idleMs: number): void {
  const lookMs = idleMs / 2;
  let progress: ClientProgress | undefined;
  const look = async (): Promise<void> => {
    if (response.socket === null) return;
    progress ??= new ClientProgress(response.socket);
    if (await progress.hasAdvanced()) response.setTimeout(lookMs);
    else response.destroy();
  };
  response.setTimeout(lookMs, () => void look());
}

/** What Linux tells of connections, by the kind of their addresses. Other systems have no such files. */
const FILES = { ipv4: '/proc/net/tcp', ipv6: '/proc/net/tcp6' } as const;

/**
 * Behind the addresses: state, bytes that the other end has not acknowledged, bytes that came, a timer, and how often it was
 * sent to, or asked for room, in vain since it last said something.
 */
const FIELDS =
  /^ [\dA-F]{2} ([\dA-F]{8}):[\dA-F]{8} [\dA-F]{2}:[\dA-F]{8} ([\dA-F]{8}) +\d+ +(\d+) /;
const FIELDS_LENGTH_MAX = 80;

/** Tries in vain after which the other end counts as silent: one or two may be lost on a bad line. */
const VAIN_TRIES_MIN = 3;

/** What of a connection is still on this machine. */
interface SendQueue {
  /** Bytes that the other end has not acknowledged. */
  readonly unsentBytes: number;
  /** The other end says nothing though it was asked: it is dead, or cut off. */
  readonly isUnanswered: boolean;
}

/** What of the bytes that a process has written is still on this machine: sockets take megabytes on their own account. */
export class SendQueues {
  /** `undefined`: the system does not tell. */
  readonly #tables: { readonly ipv4: string; readonly ipv6: string } | undefined;

  private constructor(tables: { readonly ipv4: string; readonly ipv6: string } | undefined) {
    this.#tables = tables;
  }

  /** Reads the queues as they are at this moment. It takes some ms of the system's time: not for every call. */
  static async read(): Promise<SendQueues> {
    const read = (file: string) => readFile(file, 'latin1').catch(() => undefined);
    const [ipv4, ipv6 = ''] = await Promise.all([read(FILES.ipv4), read(FILES.ipv6)]);
    return new SendQueues(ipv4 === undefined ? undefined : { ipv4, ipv6 });
  }

  /** Whether the system tells. */
  get areKnown(): boolean {
    return this.#tables !== undefined;
  }

  /** `undefined`: there is no such connection any more. */
  of({ kind, ends }: Connection): SendQueue | undefined {
    const table = this.#tables?.[kind] ?? '';
    const found = table.indexOf(ends);
    if (found === -1) return undefined;
    const start = found + ends.length;
    const fields = FIELDS.exec(table.slice(start, start + FIELDS_LENGTH_MAX));
    if (fields === null) return undefined;
    const [, bytes = '', sent = '', asked = ''] = fields;
    const vainTries = Number.parseInt(sent, 16) + Number(asked);
    return {
      unsentBytes: Number.parseInt(bytes, 16),
      isUnanswered: vainTries >= VAIN_TRIES_MIN,
    };
  }
}

/** A connection as the system names it. */
export interface Connection {
  readonly kind: keyof typeof FILES;
  readonly ends: string;
}

/** The connection of a socket that is open. */
export function connectionOf(socket: Socket): Connection {
  const { localAddress = '', localPort = 0, remoteAddress = '', remotePort = 0 } = socket;
  const ends = `${endOf(localAddress, localPort)} ${endOf(remoteAddress, remotePort)}`;
  return { kind: localAddress.includes(':') ? 'ipv6' : 'ipv4', ends };
}

function endOf(address: string, port: number): string {
  return `${hexOf(address)}:${port.toString(16).toUpperCase().padStart(4, '0')}`;
}

/** The address in words of 32 bits, as the machine keeps them. */
function hexOf(address: string): string {
  const bytes = address.includes(':') ? bytesOf6(address) : bytesOf4(address);
  if (endianness() === 'LE') bytes.swap32();
  return bytes.toString('hex').toUpperCase();
}

const bytesOf4 = (address: string): Buffer =>
  Buffer.concat([Buffer.from(address.split('.').map(Number))], 4);

function bytesOf6(address: string): Buffer {
  const [text = ''] = address.split('%');
  const last = text.slice(text.lastIndexOf(':') + 1);
  const mapped = last.includes('.') ? bytesOf4(last) : undefined;
  const [head = '', tail = ''] = (mapped ? text.slice(0, -last.length) : text).split('::');
  const front = groupsOf(head);
  const back = Buffer.concat([groupsOf(tail), mapped ?? Buffer.alloc(0)]);
  const gap = Buffer.alloc(Math.max(0, 16 - front.length - back.length));
  return Buffer.concat([front, gap, back], 16);
}

const groupsOf = (text: string): Buffer =>
  Buffer.from(
    text
      .split(':')
      .filter((group) => group !== '')
      .map((group) => group.padStart(4, '0'))
      .join(''),
    'hex',
  );
