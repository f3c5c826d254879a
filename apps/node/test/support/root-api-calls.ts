/** A root API response. Status 0 means there was no response. */
export interface Answer {
  readonly status: number;
  readonly body: Readonly<Record<string, unknown>>;
  /** The `RRMQ-Error` header, or the reason there was no response. */
  readonly error: string;
}

/** The timeout that existing root API clients use. */
const ANSWER_MS_MAX = 1_000;

export async function call(
  url: string,
  method: 'GET' | 'PUT',
  body?: object,
  timeoutMs = ANSWER_MS_MAX,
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

export const getStatus = (url: string): Promise<Answer> => call(`${url}/status`, 'GET');

export const createTopic = (url: string, topic: string): Promise<Answer> =>
  call(`${url}/topic`, 'PUT', { topic });

export const publish = (url: string, topic: string, message: string): Promise<Answer> =>
  call(`${url}/message`, 'PUT', { topic, message });

export const pop = (url: string, topic: string, timeoutMs?: number): Promise<Answer> =>
  call(`${url}/message/${encodeURIComponent(topic)}`, 'GET', undefined, timeoutMs);
