/** Runs the programs in `calls.mjs` and prints their outcomes as JSON. The arguments are the directory of a release and the URL of a node. */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { programs } from './calls.mjs';

const [release, url] = process.argv.slice(2);
const { connect } = await import(
  pathToFileURL(join(release, 'packages/client/dist/index.js')).href
);
const client = connect(url, { timeoutMs: 60_000 });

async function createTopic() {
  const name = randomUUID();
  await client.topics.create(name, { maxFailures: 1, retention: { completedMs: 60_000 } });
  return client.topic(name);
}

// The programs take turns, because some of them change a prototype.
const outcomes = {};
for (const [name, program] of Object.entries(programs)) {
  const [topic, other] = await Promise.all([createTopic(), createTopic()]);
  try {
    await program({ client, topic, other });
    outcomes[name] = 'works';
  } catch (error) {
    outcomes[name] = String(error);
  }
}
process.stdout.write(JSON.stringify(outcomes), () => process.exit());
