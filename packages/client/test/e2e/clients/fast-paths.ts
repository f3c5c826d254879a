// Takes the SDK's fast paths without any API of Node.js, and returns what it observed.
import { type RrmqClient, RrmqError, type Topic, connect } from '@rrmq/client';

/** This integer has no exact form as a `number`. */
const LARGE = 2n ** 63n + 1n;

const codeOf = (error: unknown): string =>
  error instanceof RrmqError ? error.code : String(error);

async function createTopic(client: RrmqClient, name: string): Promise<Topic> {
  await client.topics.create(name, { retention: { maxMessages: 100 } });
  return client.topic(name);
}

/** Publishes concurrently, and returns the stored bodies as text. */
async function publishIntegers(topic: Topic): Promise<string[]> {
  await Promise.all([
    topic.publish(LARGE),
    topic.publishMany([{ body: [LARGE + 1n] }, { body: 'plain' }]),
  ]);
  const bodies: string[] = [];
  for await (const { body } of topic.peek()) bodies.push(String(body));
  return bodies;
}

/** Cancels three jobs at once, one of which no longer exists. */
async function cancelTogether(topic: Topic): Promise<string[]> {
  const published = await Promise.all([1, 2, 3].map((body) => topic.publish(body)));
  const ids = published.map(({ id }) => id);
  await topic.cancel(ids[1] ?? '');
  return Promise.all(ids.map((id) => topic.cancel(id).then(() => 'canceled', codeOf)));
}

/** Publishes three flows at once, one of which names a topic that does not exist. */
function publishFlows(client: RrmqClient, name: string): Promise<string[]> {
  const publish = (topic: string): Promise<string> =>
    client.flows.publish([{ name: 'only', topic, body: null }]).then(() => 'published', codeOf);
  return Promise.all([name, `${name} is missing`, name].map(publish));
}

/** Runs a job that fans out, races and is resumed. Returns its result and the number of children that ran. */
async function runFanOut(parents: Topic, children: Topic): Promise<unknown[]> {
  let childRuns = 0;
  children.consume(({ body }) => {
    childRuns++;
    return Number(body) * 2;
  });
  parents.consume(
    async (job) => {
      const doubled = await job.callMany('double', children, [1, 2, 3]);
      const branches = {
        children: job.callMany('raced', children, [4]),
        expired: job.sleep('deadline', 3_600_000),
      };
      const { key, value } = await job.race('first', branches, { cancelLosers: true });
      return [doubled, key, value, await job.waitForSignal('approved')];
    },
    { idleMs: 0 },
  );
  const { id } = await parents.publish(null);
  for await (const { state, steps } of parents.watch(id))
    if (state === 'waiting' && steps.some(({ name }) => name === 'approved')) break;
  await parents.signal(id, 'approved', 'yes');
  return [await parents.waitFor(id), childRuns];
}

export async function takeFastPaths(url: string, name: string): Promise<object> {
  const client = connect(url, { timeoutMs: 60_000 });
  const create = (suffix: string): Promise<Topic> => createTopic(client, `${name}-${suffix}`);
  const seen = {
    integers: await publishIntegers(await create('integers')),
    cancels: await cancelTogether(await create('cancels')),
    flows: await publishFlows(client, (await create('flows')).name),
    fanOut: await runFanOut(await create('parents'), await create('children')),
  };
  await client.close();
  return seen;
}
