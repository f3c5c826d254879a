// What a loop of fan-outs downloads if its job is suspended and resumed for every chunk.
import { pathToFileURL } from 'node:url';
import type * as Sdk from '@rrmq/client';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { times } from '../figures.ts';
import { poll, WAIT_MS_MAX } from '../waiting.ts';
import { measureCost, type Pair, type Setting, type Side } from './pair.ts';
import { runPython } from './program-pairs.ts';

/** The results of fewer children would come with the changes of their step, without a request. */
const ROWS = 101;

interface Loop {
  readonly children: string;
  readonly chunks: number;
  readonly idleMs: number;
}

/** Publishes one parent, and runs it to its end on one worker. */
type RunLoop = (setting: Setting, loop: Loop) => Promise<void>;

const runInJavaScript: RunLoop = async ({ checkout, url, topic }, { children, chunks, idleMs }) => {
  const sdkUrl = pathToFileURL(`${checkout}/packages/client/dist/index.js`);
  const { connect, Reject } = (await import(sdkUrl.href)) as typeof Sdk;
  await using worker = connect(url);
  const importChunks = async (job: Sdk.Delivery): Promise<void> => {
    for (let chunk = 0; chunk < chunks; chunk++) {
      const rows = times(ROWS, () => chunk);
      const results = await job.callMany(`chunk-${chunk}`, children, rows);
      if (String(results) !== String(rows)) throw new Reject('The results differ from the rows.');
    }
  };
  worker.topic(topic).consume(importChunks, { idleMs });
  await worker.topic(topic).publishAndWait(null, { timeoutMs: WAIT_MS_MAX });
};

const runInPython: RunLoop = async (setting, { children, chunks, idleMs }) => {
  await runPython(setting, 'chunks.py', children, chunks, ROWS, idleMs);
};

/** Counts the requests for results. With `resumes`, a child returns only once its parent is suspended. */
const countDownloads =
  (runLoop: RunLoop, resumes: boolean): Side =>
  async (setting, chunks) => {
    const { client, topic } = setting;
    const children = `${topic}-children`;
    await client.topics.create(topic, { retention: { maxMessages: 1 } });
    await client.topics.create(children);
    let requests = 0;
    using proxy = await new TestProxy(setting.url).listen();
    proxy.intercept = async ({ path, response, forward, respond }) => {
      // A client that knows the node's own URL could bypass the proxy.
      if (path === '/v1/cluster') return response.writeHead(404).end();
      if (path.includes('/children?')) requests++;
      return respond(await forward());
    };
    const isSuspended = async (): Promise<boolean> =>
      (await client.topics.get(topic)).stats.leased === 0;
    const echo = async ({ body }: Sdk.Delivery): Promise<unknown> => {
      if (resumes) await poll('the parent to be suspended', isSuspended);
      return body;
    };
    await using _ = client.topic(children).consume(echo, { concurrency: ROWS });
    const loop = { children, chunks, idleMs: resumes ? 0 : WAIT_MS_MAX };
    const cost = await measureCost(setting, () => runLoop({ ...setting, url: proxy.url }, loop));
    return { ...cost, 'result requests': requests };
  };

const chunkPair = (runLoop: RunLoop): Pair => ({
  sizes: [25, 100],
  unit: 'chunks',
  metric: 'result requests',
  target: 1,
  feature: countDownloads(runLoop, true),
  baseline: countDownloads(runLoop, false),
  against: 'a job that is never suspended',
});

export const CHUNK_PAIRS = {
  'resumed-chunks': chunkPair(runInJavaScript),
  'python-resumed-chunks': chunkPair(runInPython),
} satisfies Record<string, Pair>;
