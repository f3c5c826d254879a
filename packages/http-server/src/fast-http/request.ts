import { type IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';

/** A request that was there as a whole before anybody looked at it. */
export class FastHttpRequest extends IncomingMessage {
  readonly whole: Buffer;

  constructor(socket: Socket, head: FastHttpHead, body: Buffer) {
    super(socket);
    this.httpVersionMajor = 1;
    this.httpVersionMinor = 1;
    this.httpVersion = '1.1';
    this.method = head.method;
    this.url = head.url;
    this.headers = head.headers;
    this.rawHeaders = head.rawHeaders as string[];
    this.complete = true;
    this.whole = body;
  }

  /** For whoever reads it as a stream all the same. */
  override _read(): void {
    if (this.whole.length > 0) this.push(this.whole);
    this.push(null);
  }
}

/** The head of a request that `fast-http` understands. */
export interface FastHttpHead {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  /** Names and values in turn, as they were sent. */
  readonly rawHeaders: readonly string[];
  /** Length of the head, with the empty line at its end. */
  readonly bytes: number;
  readonly bodyBytes: number;
  /** Whether the client wants to send more over this connection. */
  readonly isKeptAlive: boolean;
}

/** Longer heads are rare; whether they are too long is for `node:http` to say. */
const HEAD_BYTES_MAX = 4096;
const END = '\r\n\r\n';

const REQUEST_LINE = /^(GET|PUT|POST) (\/[!-~]*) HTTP\/1\.1$/;
/** A token, and visible ASCII (RFC 9110, 5.5 and 5.6.2): less than the RFC allows. */
const FIELD = /^([A-Za-z][A-Za-z0-9-]*): ?((?:[!-~](?:[ -~]*[!-~])?)?)$/;
const CONNECTION = /^(?:keep-alive|close)$/i;
const LENGTH = /^\d{1,6}$/;
const JSON_TYPE = /^application\/json(?:; ?charset=utf-8)?$/i;

/** Fields that change how the message is framed, what becomes of the connection, or who answers first. */
const unusual: ReadonlySet<string> = new Set([
  'content-encoding',
  'expect',
  'keep-alive',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
]);

/**
 * Reads the head of a request when nothing about it needs a second thought; `undefined` for all others, malformed ones
 * included. Strict, so that no two readers can ever differ about where a request ends (RFC 9112, 11.2).
 */
export function readFastHttpHead(chunk: Buffer): FastHttpHead | undefined {
  const text = chunk.toString('latin1', 0, Math.min(chunk.length, HEAD_BYTES_MAX));
  const end = text.indexOf(END);
  if (end === -1) return undefined;
  const [first = '', ...lines] = text.slice(0, end).split('\r\n');
  const [, method, url] = REQUEST_LINE.exec(first) ?? [];
  const fields = readFields(lines);
  if (method === undefined || url === undefined || fields === undefined) return undefined;
  const { headers, rawHeaders } = fields;
  const { 'content-length': length = '0', connection = 'keep-alive' } = headers;
  const isPlain =
    headers.host !== undefined &&
    LENGTH.test(length) &&
    CONNECTION.test(connection) &&
    JSON_TYPE.test(headers['content-type'] ?? 'application/json');
  if (!isPlain) return undefined;
  const bytes = end + END.length;
  const isKeptAlive = connection.toLowerCase() !== 'close';
  return { method, url, headers, rawHeaders, bytes, bodyBytes: Number(length), isKeptAlive };
}

/** `undefined` when a field is unusual, or comes twice. */
function readFields(
  lines: readonly string[],
): Pick<FastHttpHead, 'headers' | 'rawHeaders'> | undefined {
  const headers: IncomingHttpHeaders = {};
  const rawHeaders: string[] = [];
  for (const line of lines) {
    const [, rawName, value] = FIELD.exec(line) ?? [];
    if (rawName === undefined || value === undefined) return undefined;
    const name = rawName.toLowerCase();
    if (unusual.has(name) || Object.hasOwn(headers, name)) return undefined;
    headers[name] = value;
    rawHeaders.push(rawName, value);
  }
  return { headers, rawHeaders };
}
