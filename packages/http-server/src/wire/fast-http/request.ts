import { type IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { HOLD } from '@rrmq/contract/internal';

/** A request that arrived complete, including its body, in a single chunk. */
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

  /** Supports handlers that read the body as a stream. */
  override _read(): void {
    if (this.whole.length > 0) this.push(this.whole);
    this.push(null);
  }
}

/** A request line and headers parsed by `fast-http`. */
export interface FastHttpHead {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  /** Alternating header names and values, as sent. */
  readonly rawHeaders: readonly string[];
  /** Length of the request line and headers in bytes, including the blank line that ends them. */
  readonly bytes: number;
  readonly bodyBytes: number;
  /** Whether the client wants to reuse the connection. */
  readonly isKeptAlive: boolean;
}

/**
 * Maximum size of the request line and headers. Larger requests are rare and are left to `node:http`, which enforces
 * the real limit.
 */
const HEAD_BYTES_MAX = 4096;
const END = '\r\n\r\n';

const REQUEST_LINE = /^(GET|PUT|POST|PATCH|DELETE) (\/[!-~]*) HTTP\/1\.1$/;
/** Matches a header line. The pattern accepts only a subset of what RFC 9110 allows (§5.5 and §5.6.2). */
const FIELD = /^([A-Za-z][A-Za-z0-9-]*): ?((?:[!-~](?:[ -~]*[!-~])?)?)$/;
const CONNECTION = new RegExp(`^(?:keep-alive|close|${HOLD.option})$`, 'i');
const LENGTH = /^\d{1,6}$/;
/** The content types of RRMQ's own APIs and of both AWS protocols. */
const CONTENT_TYPE =
  /^application\/(?:json|x-amz-json-1\.0|x-www-form-urlencoded)(?:; ?charset=utf-8)?$/i;

/**
 * Headers that affect message framing, connection handling or interim responses. Requests with any of these headers go
 * to `node:http`.
 */
const unsupportedHeaders: ReadonlySet<string> = new Set([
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
 * Parses the request line and headers of a simple request. Returns `undefined` for anything else, including malformed
 * requests. Parsing is strict, so that this parser can never disagree with another about where a request ends (RFC
 * 9112, §11.2).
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
  const isSimple =
    headers.host !== undefined &&
    LENGTH.test(length) &&
    CONNECTION.test(connection) &&
    CONTENT_TYPE.test(headers['content-type'] ?? 'application/json');
  if (!isSimple) return undefined;
  const bytes = end + END.length;
  const isKeptAlive = connection.toLowerCase() !== 'close';
  return { method, url, headers, rawHeaders, bytes, bodyBytes: Number(length), isKeptAlive };
}

/** Parses header lines. Returns `undefined` if a header is malformed, unsupported or repeated. */
function readFields(
  lines: readonly string[],
): Pick<FastHttpHead, 'headers' | 'rawHeaders'> | undefined {
  const headers: IncomingHttpHeaders = {};
  const rawHeaders: string[] = [];
  for (const line of lines) {
    const [, rawName, value] = FIELD.exec(line) ?? [];
    if (rawName === undefined || value === undefined) return undefined;
    const name = rawName.toLowerCase();
    if (unsupportedHeaders.has(name) || Object.hasOwn(headers, name)) return undefined;
    headers[name] = value;
    rawHeaders.push(rawName, value);
  }
  return { headers, rawHeaders };
}
