import { PATIENCE_MS } from './until.ts';

/** A root API response. Status 0 means there was no response. */
export interface Answer {
  readonly status: number;
  readonly body: Readonly<Record<string, unknown>>;
  /** The `RRMQ-Error` header, or the reason there was no response. */
  readonly error: string;
}

/** Status requests are polled, and a paused node must not hold up the poll. Other requests must outlast a stall. */
const STATUS_MS_MAX = 1_000;

export async function call(
  url: string,
  method: 'GET' | 'PUT',
  body?: object,
  timeoutMs = PATIENCE_MS,
): Promise<Answer> {
  try {
    const response = await fetch(url, {
      method,
      headers: { 'content-type': 'application/json', connection: 'close' },
      signal: AbortSignal.timeout(timeoutMs),
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const answer = (await response.json()) as Answer['body'];
    return {
      status: response.status,
      body: answer,
      error: response.headers.get('rrmq-error') ?? '',
    };
  } catch (error) {
    const cause = error instanceof Error ? (error.cause ?? error) : error;
    return { status: 0, body: {}, error: String(cause) };
  }
}

export const getStatus = (url: string): Promise<Answer> =>
  call(`${url}/status`, 'GET', undefined, STATUS_MS_MAX);

export const createTopic = (url: string, topic: string): Promise<Answer> =>
  call(`${url}/topic`, 'PUT', { topic });

export const publish = (url: string, topic: string, message: string): Promise<Answer> =>
  call(`${url}/message`, 'PUT', { topic, message });

export const pop = (url: string, topic: string, timeoutMs?: number): Promise<Answer> =>
  call(`${url}/message/${encodeURIComponent(topic)}`, 'GET', undefined, timeoutMs);
