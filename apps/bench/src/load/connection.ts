import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

/** Pseudo-status for a request whose connection closed before the response. The request may have taken effect. */
export const NO_RESPONSE = 0;

export const isSuccess = (status: number): boolean => status >= 200 && status < 300;

/** Encodes an HTTP request. `call` is a method and path, such as `PUT /message`, and `body` is JSON. */
export function encodeRequest(
  call: string,
  body?: string,
  headers: Record<string, string> = {},
): Buffer {
  const content = body !== undefined && {
    'Content-Type': 'application/json',
    'Content-Length': Buffer.byteLength(body),
  };
  const fields = Object.entries({ Host: '127.0.0.1', ...headers, ...content });
  const head = fields.map(([name, value]) => `${name}: ${value}\r\n`).join('');
  return Buffer.from(`${call} HTTP/1.1\r\n${head}\r\n${body ?? ''}`);
}

/** A keep-alive HTTP connection to a loopback port, with at most one request in flight. */
export class Connection {
  readonly response = new ResponseReader();
  readonly #socket: Socket;
  #onResponse: ((status: number) => void) | undefined;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('data', (chunk) => this.#receive(chunk));
    socket.on('error', () => this.close());
    socket.on('timeout', () => this.close());
    socket.on('close', () => this.#onResponse?.(NO_RESPONSE));
  }

  /** Opens a connection that closes after `timeout` ms of inactivity (never by default). Rejects if it cannot connect. */
  static async open(port: number, timeout = 0): Promise<Connection> {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true, timeout });
    await once(socket, 'connect');
    return new Connection(socket);
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  /** Sends a request and resolves to its status code or `NO_RESPONSE`. The rest of the response is in `response`. */
  send(request: Buffer): Promise<number> {
    return new Promise((resolve) => {
      this.#onResponse = resolve;
      if (this.isOpen) this.#socket.write(request);
      else resolve(NO_RESPONSE);
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(chunk: Buffer): void {
    try {
      const status = this.response.push(chunk);
      if (status !== undefined) this.#onResponse?.(status);
    } catch {
      this.close();
    }
  }
}

const HEAD_END = '\r\n\r\n';

/** Maximum size of the response headers. RRMQ sends a few hundred bytes. */
const HEAD_BYTES_MAX = 16 * 1024;

/**
 * A minimal HTTP/1.1 response parser. It supports only what the servers under test send: one response at a time, with a
 * `Content-Length` and no chunked encoding. It is several times faster than a full parser, which leaves more CPU time
 * for the servers.
 */
class ResponseReader {
  #text = '';
  #last = '';

  /**
   * Consumes a chunk, and returns the status code if the chunk completes a response.
   * @throws {Error} If the data is not a supported response.
   */
  push(chunk: Buffer): number | undefined {
    this.#text += chunk.toString('latin1');
    const headEnd = this.#text.indexOf(HEAD_END);
    if (headEnd < 0) {
      if (this.#text.length > HEAD_BYTES_MAX)
        throw new Error(`The response headers exceed ${HEAD_BYTES_MAX} bytes.`);
      return undefined;
    }
    const length = headEnd + HEAD_END.length + bodyLength(this.#text, headEnd);
    if (this.#text.length < length) return undefined;
    if (this.#text.length > length)
      throw new Error('The server sent more than one response to a request.');
    const status = Number(this.#text.slice(9, 12));
    this.#last = this.#text;
    this.#text = '';
    return status;
  }

  /** Body of the last complete response, decoded as Latin-1. */
  get body(): string {
    return this.#last.slice(this.#last.indexOf(HEAD_END) + HEAD_END.length);
  }

  /** Port in the `RRMQ-Leader` header of the last complete response, if present. */
  get leaderPort(): number | undefined {
    const head = this.#last.slice(0, this.#last.indexOf(HEAD_END));
    const port = /\r\nrrmq-leader: *\S+:(\d+)/i.exec(head)?.[1];
    return port === undefined ? undefined : Number(port);
  }
}

function bodyLength(text: string, headEnd: number): number {
  const match = /\r\ncontent-length: *(\d+)/i.exec(text.slice(0, headEnd));
  if (match === null) throw new Error('The response has no Content-Length header.');
  return Number(match[1]);
}
