import { headers, parseErrorHeader } from '@rrmq/contract';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';

/** The topic used by the self-check. It is deleted afterward, because a restore needs a cluster without topics. */
const CHECK_TOPIC = 'rrmq-check';

/**
 * Timeout for the self-check. A new leader normally serves requests within milliseconds, but a busy machine can take
 * longer.
 */
const CHECK_MS_MAX = 10_000;
const RETRY_MS = 50;

/** Maximum number of messages to pop, including those left behind by interrupted self-checks. */
const LEFTOVERS_MAX = 100;

/** Returns the current leader's URL, which can change during the self-check. */
export type LeaderUrl = () => string | undefined;

/**
 * Publishes a test message to a temporary topic and pops it.
 * @throws {NodeFailure} if the round trip fails.
 */
export async function checkCluster(leaderUrl: LeaderUrl): Promise<void> {
  const giveUpAtMs = performance.now() + CHECK_MS_MAX;
  const message = `${process.pid}-${Date.now()}`;
  await call(leaderUrl, giveUpAtMs, {
    method: 'PUT',
    path: '/topic',
    body: { topic: CHECK_TOPIC },
  });
  await call(leaderUrl, giveUpAtMs, {
    method: 'PUT',
    path: '/message',
    body: { topic: CHECK_TOPIC, message },
  });
  for (let i = 0; i < LEFTOVERS_MAX; i++) {
    const popped = await call(leaderUrl, giveUpAtMs, {
      method: 'GET',
      path: `/message/${CHECK_TOPIC}`,
    });
    if (popped['message'] !== message) continue;
    await call(leaderUrl, giveUpAtMs, { method: 'DELETE', path: `/v1/topics/${CHECK_TOPIC}` });
    return;
  }
  throw checkFailure('the test job was published but never received');
}

export async function listTopics(leaderUrl: LeaderUrl): Promise<string[]> {
  const giveUpAtMs = performance.now() + CHECK_MS_MAX;
  const { topics } = await call(leaderUrl, giveUpAtMs, { method: 'GET', path: '/topic' });
  return Array.isArray(topics) ? topics.map(String) : [];
}

interface CheckRequest {
  readonly method: 'GET' | 'PUT' | 'DELETE';
  readonly path: string;
  readonly body?: object;
}

type ResponseBody = Readonly<Record<string, unknown>>;

/**
 * Retries a request until it succeeds, or until it reports that the topic was already created or deleted. Retrying a
 * publish request is harmless, because at worst it adds a duplicate test message.
 */
async function call(
  leaderUrl: LeaderUrl,
  giveUpAtMs: number,
  request: CheckRequest,
): Promise<ResponseBody> {
  for (;;) {
    const { answer, why, needsToken } = await attempt(leaderUrl(), request);
    if (answer !== undefined) return answer;
    if (needsToken) throw closedFailure();
    if (performance.now() > giveUpAtMs) {
      throw checkFailure(`${request.method} ${request.path} failed: ${why}`);
    }
    await new Promise((resolve) => {
      setTimeout(resolve, RETRY_MS);
    });
  }
}

async function attempt(
  url: string | undefined,
  { method, path, body }: CheckRequest,
): Promise<{ answer?: ResponseBody; why: string; needsToken?: boolean }> {
  if (url === undefined) return { why: 'the cluster has no leader' };
  try {
    const response = await fetch(url + path, {
      method,
      headers: { 'content-type': 'application/json', connection: 'close' },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const answer = (await response.json()) as ResponseBody;
    const errorHeader = response.headers.get(headers.error) ?? undefined;
    const isRepeated =
      method === 'DELETE'
        ? answer['code'] === 'unknown-topic'
        : parseErrorHeader(errorHeader)?.code === 'topic-exists';
    if (response.ok || isRepeated) return { answer, why: '' };
    return { why: errorHeader ?? `status ${response.status}`, needsToken: response.status === 401 };
  } catch (error) {
    const cause = error instanceof Error ? (error.cause ?? error) : error;
    return { why: String(cause) };
  }
}

function closedFailure(): NodeFailure {
  const message =
    'The data of this cluster requires a token from every client, for example because it was restored from the backup of such a server.';
  const hint =
    'To keep the data protected, serve it with rrmq-node and an admin token. If everyone who can reach this cluster may read and delete its jobs, run this command again with RRMQ_REQUIRE_TOKENS=false.';
  return new NodeFailure(message, ExitCode.usage, hint);
}

function checkFailure(why: string): NodeFailure {
  const message = `The cluster started but failed its self-check: ${why}.`;
  return new NodeFailure(message, ExitCode.failure, "See the nodes' log files for details.");
}
