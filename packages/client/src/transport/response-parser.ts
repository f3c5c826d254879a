import { Buffer } from 'node:buffer';

/** A complete HTTP response. */
export interface HttpResponse {
  readonly status: number;
  /** Response headers with lowercase names. The values of a repeated header are joined with commas. */
  readonly headers: Readonly<Record<string, string>>;
  /** The body, in memory that is never reused. */
  readonly body: Buffer;
}

/** Maximum size of the status line and headers, or of one line in a chunked body. `node:http` has the same limit. */
const HEAD_BYTES_MAX = 16 * 1024;

/** Maximum size of a body. The largest response that a node can send is several times smaller. */
const BODY_BYTES_MAX = 256 * 1024 * 1024;

const STATUS_LINE = /^HTTP\/1\.[01] [1-9]\d\d(?: |$)/;
const FIELD_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const LENGTH = /^\d+$/;
const CHUNK_SIZE = /^[\da-f]+(?=[ \t]*(?:;|$))/i;
const CLOSE = /(?:^|,)\s*close\s*(?:,|$)/i;

const END_OF_LINE = Buffer.from('\r\n');
const END_OF_HEAD = Buffer.from('\r\n\r\n');
const EMPTY: Buffer = Buffer.alloc(0);

/** The part of the response that the parser expects next. */
type Expected =
  | 'head'
  | 'sized-body'
  | 'body-until-close'
  | 'chunk-size'
  | 'chunk'
  | 'chunk-end'
  | 'trailer'
  | 'nothing';

const malformed = (what: string): Error => new Error(`The HTTP response has ${what}`);

/**
 * Parses the response to one `POST` request (RFC 9112), and any interim responses before it. Nodes always send a
 * `Content-Length`, but a proxy may use any framing.
 */
export class ResponseParser {
  #expected: Expected = 'head';
  #status = 0;
  #headers: Record<string, string> = {};
  #isPersistent = false;
  /** The start of a head or line whose end has not arrived yet. */
  #partial = EMPTY;
  #body = EMPTY;
  #bodyBytes = 0;
  /** Number of bytes that are missing from a sized body or from the current chunk. */
  #missingBytes = 0;
  /** The headers of the `102` responses that have arrived. The caller removes the ones that it has handled. */
  readonly interims: HttpResponse['headers'][] = [];

  /** Whether the final response's headers have arrived. */
  get hasHeaders(): boolean {
    return this.#expected !== 'head';
  }

  /** The response, once it is complete. */
  get response(): HttpResponse | undefined {
    if (this.#expected !== 'nothing') return undefined;
    const isFull = this.#bodyBytes === this.#body.length;
    const body = isFull ? this.#body : this.#body.subarray(0, this.#bodyBytes);
    return { status: this.#status, headers: this.#headers, body };
  }

  /** Whether the connection can carry another request after this response. */
  get isPersistent(): boolean {
    return this.#isPersistent;
  }

  /** The unfilled part of a sized body. Bytes that are read into it and then passed to `push` are not copied. */
  get space(): Buffer | undefined {
    return this.#expected === 'sized-body' ? this.#body.subarray(this.#bodyBytes) : undefined;
  }

  /**
   * Parses the next bytes from the connection. The caller may reuse their memory afterward.
   * @throws {Error} if the response is malformed or too large.
   */
  push(bytes: Buffer): void {
    const data = this.#partial.length === 0 ? bytes : Buffer.concat([this.#partial, bytes]);
    this.#partial = EMPTY;
    for (let at = 0; at < data.length;) at = this.#read(data, at);
  }

  /** Handles the end of the connection, which completes a body that has no other framing. */
  end(): void {
    if (this.#expected === 'body-until-close') this.#expected = 'nothing';
  }

  /** Reads one part of the response, and returns the offset of the next part. */
  #read(data: Buffer, at: number): number {
    const expected = this.#expected;
    if (expected === 'sized-body' || expected === 'chunk' || expected === 'body-until-close')
      return this.#readBody(data, at);
    if (expected === 'nothing') {
      // Surplus bytes must never be mistaken for the response to the next request (RFC 9112, section 6.3).
      this.#isPersistent = false;
      return data.length;
    }
    const delimiter = expected === 'head' ? END_OF_HEAD : END_OF_LINE;
    const end = data.indexOf(delimiter, at);
    if ((end === -1 ? data.length : end) - at > HEAD_BYTES_MAX)
      throw malformed('headers that are too large');
    if (end === -1) {
      this.#partial = Buffer.from(data.subarray(at));
      return data.length;
    }
    const text = data.toString('latin1', at, end);
    if (expected === 'head') this.#readHead(text);
    else if (expected === 'chunk-size') this.#readChunkSize(text);
    else if (expected === 'trailer') this.#expected = text === '' ? 'nothing' : 'trailer';
    else if (text === '') this.#expected = 'chunk-size';
    else throw malformed('a chunk that is longer than its size');
    return end + delimiter.length;
  }

  #readHead(text: string): void {
    const lines = text.split('\r\n');
    const statusLine = lines[0] ?? '';
    if (!STATUS_LINE.test(statusLine)) throw malformed('an invalid status line');
    const status = Number(statusLine.slice(9, 12));
    if (status < 200 && status !== 102) return;
    const headers: Record<string, string> = status === 102 ? {} : this.#headers;
    for (let index = 1; index < lines.length; index++) {
      const line = lines[index] ?? '';
      const colon = line.indexOf(':');
      const name = line.slice(0, Math.max(colon, 0)).toLowerCase();
      if (!FIELD_NAME.test(name)) throw malformed('an invalid header');
      const value = line.slice(colon + 1).trim();
      headers[name] = Object.hasOwn(headers, name) ? `${headers[name]}, ${value}` : value;
    }
    if (status === 102) return void this.interims.push(headers);
    this.#status = status;
    this.#isPersistent =
      statusLine.startsWith('HTTP/1.1') && !CLOSE.test(headers['connection'] ?? '');
    this.#chooseFraming();
  }

  /** Decides how the body ends (RFC 9112, section 6.3). */
  #chooseFraming(): void {
    const { 'content-length': length, 'transfer-encoding': coding } = this.#headers;
    if (this.#status === 204 || this.#status === 304) {
      this.#expected = 'nothing';
    } else if (coding !== undefined) {
      if (coding.toLowerCase() !== 'chunked' || length !== undefined)
        throw malformed('an invalid Transfer-Encoding');
      this.#expected = 'chunk-size';
    } else if (length === undefined) {
      this.#isPersistent = false;
      this.#missingBytes = Infinity;
      this.#expected = 'body-until-close';
    } else {
      if (!LENGTH.test(length)) throw malformed('an invalid Content-Length');
      this.#missingBytes = Number(length);
      this.#reserve(this.#missingBytes);
      this.#expected = this.#missingBytes === 0 ? 'nothing' : 'sized-body';
    }
  }

  #readChunkSize(line: string): void {
    const [digits] = CHUNK_SIZE.exec(line) ?? [];
    if (digits === undefined) throw malformed('an invalid chunk size');
    this.#missingBytes = Number.parseInt(digits, 16);
    this.#reserve(this.#missingBytes);
    this.#expected = this.#missingBytes === 0 ? 'trailer' : 'chunk';
  }

  #readBody(data: Buffer, at: number): number {
    const count = Math.min(data.length - at, this.#missingBytes);
    this.#reserve(count);
    const body = this.#body;
    const isInPlace =
      data.buffer === body.buffer && data.byteOffset + at === body.byteOffset + this.#bodyBytes;
    if (!isInPlace) data.copy(body, this.#bodyBytes, at, at + count);
    this.#bodyBytes += count;
    this.#missingBytes -= count;
    if (this.#missingBytes === 0)
      this.#expected = this.#expected === 'chunk' ? 'chunk-end' : 'nothing';
    return at + count;
  }

  /** Makes room for `count` more bytes of the body. */
  #reserve(count: number): void {
    const needed = this.#bodyBytes + count;
    if (needed <= this.#body.length) return;
    if (needed > BODY_BYTES_MAX) throw malformed('a body that is too large');
    const grown = Buffer.allocUnsafe(Math.max(needed, 2 * this.#body.length));
    if (this.#bodyBytes > 0) this.#body.copy(grown, 0, 0, this.#bodyBytes);
    this.#body = grown;
  }
}
