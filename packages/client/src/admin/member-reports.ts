// Reads the status of all members from the first few samples (status snapshots) that `GET /v1/cluster/watch` streams.
import type { WatchedMember } from '@rrmq/contract';
import type { ClusterSample } from '@rrmq/contract/internal';
import { routes } from '../common/api-schemas.ts';
import { asSentence, RrmqError, plainCause, reasonOf } from '../common/error.ts';
import type { CallScope } from '../transport/call-scope.ts';
import { parseJson, readText, unexpected, v1Failure } from '../transport/reply.ts';
import type { TransportPort } from '../transport/transport.ts';

/**
 * Maximum number of status samples to read. A node sends one sample per second and waits up to 1.5 seconds for
 * unresponsive members, so the third sample covers every member.
 */
const SAMPLES_MAX = 3;

/**
 * Maximum length of a server-sent event, in characters. This is several times the size of a sample that includes the
 * full history of cluster events.
 */
const EVENT_LENGTH_MAX = 8 * 1024 * 1024;

const SAMPLE = /^event: sample\ndata: (.*)$/s;

interface ReportsRequest {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly scope: CallScope;
}

/**
 * Returns the members from the first sample in which every member has a `report` or a `problem`. Rejects with an
 * `RrmqError` on failure.
 */
export async function readReports(
  transport: TransportPort,
  { url, headers, scope }: ReportsRequest,
): Promise<readonly WatchedMember[]> {
  const request = { method: 'GET', path: routes.watchCluster.path, headers } as const;
  try {
    const response = await transport.download(url, { ...request, signal: scope.signal });
    const head = { ...response, url };
    if (head.status !== 200)
      throw v1Failure({ ...head, body: await readText(response.body) }).error;
    let samples = 0;
    for await (const members of samplesOf(response.body)) {
      samples += 1;
      const isComplete = members.every(({ report, problem }) => (report ?? problem) !== undefined);
      if (isComplete || samples === SAMPLES_MAX) return members;
    }
    throw unexpected({ ...head, body: '' }, 'none');
  } catch (error) {
    if (error instanceof RrmqError) throw error;
    if (scope.end !== undefined) throw scope.endedUnsent();
    const details = { code: 'connection-lost', outcome: 'none', retryable: true, url } as const;
    const text = `Lost the connection to ${url}: ${asSentence(reasonOf(error))}`;
    throw new RrmqError(text, { ...details, cause: plainCause(error) });
  }
}

/** Yields the members of each sample and stops at invalid data. Ending the iteration closes the connection. */
async function* samplesOf(
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<readonly WatchedMember[]> {
  let rest = '';
  const decoder = new TextDecoder();
  for await (const bytes of body) {
    const events = (rest + decoder.decode(bytes, { stream: true })).split('\n\n');
    rest = events.pop() ?? '';
    if (rest.length > EVENT_LENGTH_MAX) return;
    for (const data of events.flatMap((event) => SAMPLE.exec(event)?.[1] ?? [])) {
      const sample = parseJson(data) as Partial<ClusterSample> | undefined;
      if (!Array.isArray(sample?.members)) return;
      yield sample.members;
    }
  }
}
