import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';

const BUILT_SDK = new URL('../../dist/index.js', import.meta.url).href;

let queue: EmbeddedQueue;
let client: RrmqClient;

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url);
});
afterAll(async () => {
  await client.close();
  await queue.close();
});

it.each([
  ['a handler', 'topic.consume(work, options)', ''],
  ['a batch', 'topic.consumeBatch(work, options)', ''],
  ['a loop', 'topic.consume(options)', 'for await (const job of consumer) await work(job);'],
])(
  '%s keeps its process alive until the consumer stops',
  async (name, consume, loop) => {
    await client.topics.ensure(name);
    await client.topic(name).publish(1);
    // The timer of the work does not keep the process alive itself.
    const source = `
    import { setTimeout } from 'node:timers/promises';
    import { connect } from ${JSON.stringify(BUILT_SDK)};
    const topic = connect(${JSON.stringify(queue.url)}).topic(${JSON.stringify(name)});
    const options = { prefetch: 0 };
    const work = async (jobs) => {
      await setTimeout(2500, undefined, { ref: false });
      await [jobs].flat()[0].ack();
      console.log('finished');
      void consumer.stop();
    };
    const consumer = ${consume};
    ${loop}`;
    const child = spawn(process.execPath, ['--input-type=module', '-e', source], {
      timeout: 50_000,
    });
    const lines: string[] = [];
    createInterface(child.stdout).on('line', (line) => lines.push(line));
    expect([await once(child, 'close'), lines]).toEqual([[0, null], ['finished']]);
  },
  60_000,
);
