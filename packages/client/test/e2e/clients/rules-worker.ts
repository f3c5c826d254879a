/** The TypeScript worker of `handler-rules.test.ts`. Its Python twin is `python/tests/rules_worker.py`. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Delivery, connect } from '@rrmq/client';

const [url = '', ...topics] = process.argv.slice(1);
const client = connect(url);

function* generate(): Generator<string> {
  yield 'ran';
}

async function* generateAsync(): AsyncGenerator<string> {
  yield 'ran';
}

const work = (): Promise<string> => sleep(1, 'ran');

const VALUES: Record<string, () => unknown> = {
  'a generator': generate,
  'an async generator': generateAsync,
  'a lazy iterator': () => [1].values(),
  'a function': () => work,
  'a list of unawaited calls': () => [work()],
  'an unawaited call': work,
  'plain data': () => ({ next: 1, subscribe: true }),
};

type Job = Delivery<[action: string, argument: string]>;

const ACTIONS: Record<string, (job: Job, argument: string) => unknown> = {
  return: (_, name) => VALUES[name]?.(),
  step: (job, name) => job.step('lazy', () => VALUES[name]?.()),
  crash: () => sleep(150).then(() => process.exit(9)),
  work: () => sleep(400, 'ran'),
  call: (job, topic) => job.call('child', topic, ['hang', '']),
  wait: (_, topic) => client.topic(topic).publishAndWait(['work', '']),
  async hang({ signal }) {
    process.stdout.write('started\n');
    await once(signal, 'abort');
    process.stdout.write('aborted\n');
  },
};

for (const topic of topics) {
  client
    .topic<Job['body']>(topic)
    .consume((job) => ACTIONS[job.body[0]]?.(job, job.body[1]), {
      concurrency: 5,
      onError: () => undefined,
    })
    .done.catch(() => undefined);
}
