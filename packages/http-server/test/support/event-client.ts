import { type ClientRequest, type IncomingMessage, request } from 'node:http';
import { type Problem, problemSchema } from '@rrmq/contract';
import { deliverySchema } from '@rrmq/contract/internal';
import { until } from './node-under-test.ts';

/** Reads server-sent events as a browser does. */
export class EventClient implements Disposable {
  readonly events: { readonly type: string; readonly data: string }[] = [];
  comments = 0;
  retryMs: number | undefined;
  isOver = false;
  readonly response: IncomingMessage;
  readonly #request: ClientRequest;
  #rest = '';
  #taken = 0;

  private constructor(outgoing: ClientRequest, response: IncomingMessage) {
    this.#request = outgoing;
    this.response = response;
    response.setEncoding('utf8');
    response.on('data', (text: string) => this.#take(text));
    response.on('close', () => (this.isOver = true));
    response.on('error', () => undefined);
  }

  /** Resolves when the response headers have arrived. A request with a body is a POST. */
  static async open(
    port: number,
    path: string,
    head: object = {},
    body?: object,
  ): Promise<EventClient> {
    const method = body === undefined ? 'GET' : 'POST';
    const headers = { ...head, ...(body && { 'Content-Type': 'application/json' }) };
    const outgoing = request({ host: '127.0.0.1', port, method, path, headers, agent: false });
    outgoing.on('error', () => undefined);
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      outgoing
        .once('response', resolve)
        .once('error', reject)
        .end(body && JSON.stringify(body));
    });
    return new EventClient(outgoing, response);
  }

  [Symbol.dispose](): void {
    this.#request.destroy();
  }

  get messages() {
    return this.events
      .filter(({ type }) => type === 'message')
      .map(({ data }) => deliverySchema.parse(JSON.parse(data)));
  }

  get bodies(): unknown[] {
    return this.messages.map(({ body }) => body);
  }

  /** Waits until the given total number of messages has arrived, and returns their tokens. */
  async tokens(count: number): Promise<string[]> {
    await until(() => this.messages.length >= count);
    return this.messages.map(({ token }) => token);
  }

  /** Waits for the next event that this method has not returned yet, and returns its data with its type as `event`. */
  async next(): Promise<Record<string, unknown>> {
    await until(() => this.isOver || this.events.length > this.#taken);
    const event = this.events[this.#taken++];
    if (event === undefined) throw new Error(`The stream has no more events. ${this.#rest}`);
    return { ...(JSON.parse(event.data) as object), event: event.type };
  }

  /** Returns the data of the last event once the stream has ended. */
  async end(): Promise<Problem> {
    await until(() => this.isOver);
    const last = this.events.at(-1);
    if (last?.type !== 'end') throw new Error('a stream says why it ends');
    return problemSchema.parse(JSON.parse(last.data));
  }

  #take(text: string): void {
    const blocks = (this.#rest + text).split('\n\n');
    this.#rest = blocks.pop() ?? '';
    for (const block of blocks) this.#takeBlock(block.split('\n'));
  }

  #takeBlock(lines: readonly string[]): void {
    let type = 'message';
    const data: string[] = [];
    for (const line of lines) {
      const [, name = '', value = ''] = /^([^:]*):? ?(.*)$/s.exec(line) ?? [];
      if (name === '') this.comments += 1;
      else if (name === 'event') type = value;
      else if (name === 'data') data.push(value);
      else if (name === 'retry') this.retryMs = Number(value);
    }
    if (data.length > 0) this.events.push({ type, data: data.join('\n') });
  }
}
