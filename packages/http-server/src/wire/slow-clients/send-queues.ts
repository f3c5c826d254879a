import { readFile } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { endianness } from 'node:os';

/**
 * Minimum size of a response whose delivery is tracked. Smaller responses arrive within a second on any usable
 * connection.
 */
export const LARGE_RESPONSE_BYTES_MIN = 16 * 1024;

/** Thousands of clients can stall together, and each copy of the socket tables would then take a megabyte. */
let sharedRead: Promise<SendQueues> | undefined;

/**
 * Detects whether a client is still reading a response. Node.js alone sees no progress for long periods, because the
 * kernel buffers megabytes and accepts more data only after much of that buffer has drained.
 */
export class ClientProgress {
  readonly #socket: Socket;
  #arrivedBytes: number | undefined;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** Resolves to whether more data has reached the client since the previous call. */
  async hasAdvanced(): Promise<boolean> {
    const socket = this.#socket;
    if (socket.destroyed) return false;
    const connection = connectionOf(socket);
    sharedRead ??= SendQueues.read().finally(() => (sharedRead = undefined));
    const queue = (await sharedRead).of(connection);
    const before = this.#arrivedBytes;
    this.#arrivedBytes = socket.bytesWritten - socket.writableLength - (queue?.unackedBytes ?? 0);
    // Any change counts as progress. The estimate can decrease, because Node.js does not report the progress of a
    // pending write.
    return this.#arrivedBytes !== before;
  }
}

/**
 * Closes the connection if the client stops reading. Progress is checked at intervals of half of `idleMs`, so a stalled
 * client is disconnected within about `idleMs`.
 */
export function endWhenIdle(response: ServerResponse, idleMs: number): void {
  const checkMs = idleMs / 2;
  let progress: ClientProgress | undefined;
  const check = async (): Promise<void> => {
    if (response.socket === null) return;
    progress ??= new ClientProgress(response.socket);
    if (await progress.hasAdvanced()) response.setTimeout(checkMs);
    else response.destroy();
  };
  response.setTimeout(checkMs, () => void check());
}

/** The Linux TCP socket tables, by address family. These files do not exist on other systems. */
const FILES = { ipv4: '/proc/net/tcp', ipv6: '/proc/net/tcp6' } as const;

/**
 * Matches the columns that follow the addresses in a socket table. Captures the number of unacknowledged bytes, the
 * number of retransmissions and the number of unanswered TCP window probes.
 */
const FIELDS =
  /^ [\dA-F]{2} ([\dA-F]{8}):[\dA-F]{8} [\dA-F]{2}:[\dA-F]{8} ([\dA-F]{8}) +\d+ +(\d+) /;
const FIELDS_LENGTH_MAX = 80;

/**
 * The client counts as unreachable after this many unanswered TCP retransmissions or window probes. A poor connection
 * can lose one or two of these packets even when the client is reachable.
 */
const FAILED_ATTEMPTS_MIN = 3;

/** The state of a connection's send queue in the kernel. */
export interface SendQueue {
  /** Number of bytes that the client has not acknowledged. */
  readonly unackedBytes: number;
  /** Whether the client has stopped acknowledging packets, which means that it is down or unreachable. */
  readonly isUnreachable: boolean;
}

/** A snapshot of the kernel's TCP send queues, which can hold megabytes that the process has already written. */
export class SendQueues {
  /** The contents of the socket tables, or `undefined` if the operating system does not provide them. */
  readonly #tables: { readonly ipv4: string; readonly ipv6: string } | undefined;

  private constructor(tables: { readonly ipv4: string; readonly ipv6: string } | undefined) {
    this.#tables = tables;
  }

  /**
   * Reads the current send queues. This takes a few ms of kernel time, so do not call this method for every request.
   */
  static async read(): Promise<SendQueues> {
    const read = (file: string) => readFile(file, 'latin1').catch(() => undefined);
    const [ipv4, ipv6 = ''] = await Promise.all([read(FILES.ipv4), read(FILES.ipv6)]);
    return new SendQueues(ipv4 === undefined ? undefined : { ipv4, ipv6 });
  }

  /** Whether the operating system provides the socket tables. */
  get areKnown(): boolean {
    return this.#tables !== undefined;
  }

  /** Returns a connection's send queue, or `undefined` if the connection is not listed. */
  of({ kind, ends }: Connection): SendQueue | undefined {
    const table = this.#tables?.[kind] ?? '';
    const found = table.indexOf(ends);
    if (found === -1) return undefined;
    const start = found + ends.length;
    const fields = FIELDS.exec(table.slice(start, start + FIELDS_LENGTH_MAX));
    if (fields === null) return undefined;
    const [, bytes = '', retransmissions = '', probes = ''] = fields;
    const failedAttempts = Number.parseInt(retransmissions, 16) + Number(probes);
    return {
      unackedBytes: Number.parseInt(bytes, 16),
      isUnreachable: failedAttempts >= FAILED_ATTEMPTS_MIN,
    };
  }
}

/** Identifies a connection in the kernel's socket tables. */
export interface Connection {
  readonly kind: keyof typeof FILES;
  readonly ends: string;
}

/** Returns the socket table identifier of an open socket. */
export function connectionOf(socket: Socket): Connection {
  const { localAddress = '', localPort = 0, remoteAddress = '', remotePort = 0 } = socket;
  const ends = `${endOf(localAddress, localPort)} ${endOf(remoteAddress, remotePort)}`;
  return { kind: localAddress.includes(':') ? 'ipv6' : 'ipv4', ends };
}

function endOf(address: string, port: number): string {
  return `${hexOf(address)}:${port.toString(16).toUpperCase().padStart(4, '0')}`;
}

/** Formats an address as hexadecimal 32-bit words in host byte order, as in `/proc/net/tcp`. */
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
