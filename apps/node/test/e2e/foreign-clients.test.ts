import { execFile, spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { curlRound } from './clients/curl-round.ts';

const run = promisify(execFile);

/** Longer than any client needs on an overloaded machine. */
const CLIENT_MS_MAX = 120_000;
/** On a busy machine, the leader may change before a request is sent. */
const TRIES = 3;

interface Client {
  /** A command that succeeds if this client is installed. */
  readonly needs: readonly string[];
  /** Runs a message round trip on topics prefixed with `topic`. The first URL is the leader's. */
  readonly round: (topic: string, urls: readonly string[]) => Promise<unknown>;
}

const fileOf = (name: string): string => fileURLToPath(new URL(`clients/${name}`, import.meta.url));

/** Returns a client that runs a program with the topic and URLs appended to its arguments. */
const program = (needs: readonly string[], [command = '', ...args]: readonly string[]): Client => ({
  needs,
  round: (topic, urls) => run(command, [...args, topic, ...urls], { timeout: CLIENT_MS_MAX, env }),
});

/** Prevents Go from downloading anything. */
const env = { ...process.env, GO111MODULE: 'off', GOTOOLCHAIN: 'local', CGO_ENABLED: '0' };

const python = fileOf('python-round.py');
const clients: Readonly<Record<string, Client>> = {
  "Java's HttpClient": program(['java', '-version'], ['java', fileOf('java-http-client.java')]),
  // The first run on a machine spends a minute compiling the standard library.
  "Go's net/http (with RRMQ_TEST_GO=1)": program(
    process.env['RRMQ_TEST_GO'] === undefined ? [] : ['go', 'version'],
    ['go', 'run', fileOf('go-net-http.go')],
  ),
  "Python's urllib": program(['python3', '--version'], ['python3', python, 'urllib']),
  "Python's requests": program(
    ['python3', '-c', 'import requests'],
    ['python3', python, 'requests'],
  ),
  'curl --http1.0': {
    needs: ['curl', '--version'],
    round: (topic, urls) => curlRound('--http1.0', topic, urls),
  },
  'curl --http2': {
    needs: ['curl', '--http2', '--version'],
    round: (topic, urls) => curlRound('--http2', topic, urls),
  },
};

const canRun = ({ needs: [command = '', ...args] }: Client): boolean =>
  command !== '' && spawnSync(command, args, { stdio: 'ignore' }).status === 0;

const [able, skipped] = [true, false].map((wanted) =>
  Object.entries(clients).filter(([, client]) => canRun(client) === wanted),
);

describe('third-party HTTP clients', () => {
  it.each([
    ['two ports', false],
    ['one port', true],
  ])('publish and receive at a leader and at a follower, on %s', async (_, isOnePort) => {
    for (const [name] of skipped ?? []) console.warn(`skipped: ${name}`);
    await using cluster = await TestCluster.plan(3);
    if (isOnePort) cluster.useOnePort();
    await cluster.startAll();
    for (const [place, [name, client]] of (able ?? []).entries()) {
      const trouble = await troubleOf(cluster, client, `client-${place}`);
      expect([name, trouble]).toEqual([name, undefined]);
    }
  });
});

/** Returns the client's error, or `undefined` if its round trip succeeded. */
async function troubleOf(cluster: TestCluster, client: Client, topic: string): Promise<unknown> {
  for (let tries = 1; ; tries += 1) {
    const { index, term } = await cluster.leader();
    const urls = [cluster.url(index), cluster.url((index + 1) % cluster.size)];
    try {
      await client.round(`${topic}-${tries}`, urls);
      return undefined;
    } catch (error) {
      const isSteady = (await cluster.leader()).term === term;
      if (isSteady || tries === TRIES) return error;
    }
  }
}
