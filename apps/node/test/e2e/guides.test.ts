// Runs the snippets of the guides in order, against a real cluster.
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';

const repository = fileURLToPath(new URL('../../../../', import.meta.url));

/** Generous enough for the longest page on an overloaded machine. */
const PAGE_MS_MAX = 240_000;

/** What each page must print, in this order. */
const EXPECTED: Readonly<Record<string, readonly (string | RegExp)[]>> = {
  'docs/guides/workers.md': [
    'Resizing cat.png',
    'Finished panorama.png',
    'Welcoming ada',
    '[ 1, 2 ]',
    '20 squared is 400',
  ],
  'docs/guides/jobs.md': [
    'Pages: 3',
    'The job is ready',
    'Added 2 jobs',
    'Unfinished jobs: 3',
    /order 4711.*"pages":3/s,
    'Replayed as',
  ],
  'docs/guides/flows.md': ['Shipping order 42', 'Total: 60', 'completed'],
  'docs/guides/durable-steps.md': ['Refund approved by accounting'],
  'docs/guides/pipelines.md': [
    '[####################] 200 of 200',
    "[ 'lease.pdf for acme', 'no answer' ]",
  ],
  'docs/guides/output-and-conversations.md': [/^The answer is 42\.$/m],
  'docs/guides/migrating-from-bullmq.md': ['Sending welcome to ada@example.com'],
  'docs/guides/migrating-from-pg-boss.md': ['report for May'],
  'docs/guides/retries-and-dead-letters.md': [
    'Charged order 2',
    'rejected The card has expired',
    /Upload 9: .*The file is empty/,
  ],
  'docs/guides/deduplication.md': ['true\nIndexing version 3\nSame job: true'],
  'docs/guides/ordering-and-rate-limits.md': ['customer-1: open account', 'customer-1: deposit'],
  'docs/guides/schedules.md': ['Next run:', 'published'],
  'docs/guides/fan-out.md': [
    'analytics',
    'receipts',
    /INTRO\.MP4\n(?:completed \d+-1\ndead \d+-2|dead \d+-2\ncompleted \d+-1)\n$/,
  ],
};

/** These guides have tests of their own. */
const TESTED_ELSEWHERE = [
  'docs/guides/agents.md',
  'docs/guides/batches.md',
  'docs/guides/browsers-and-edge.md',
  'docs/guides/dashboard.md',
  'docs/guides/django.md',
  'docs/guides/express-and-nextjs.md',
  'docs/guides/migrating.md',
  'docs/guides/migrating-from-celery.md',
  'docs/guides/nestjs.md',
  'docs/guides/other-languages.md',
  'docs/guides/outbox.md',
  'docs/guides/python.md',
  'docs/guides/python-tasks.md',
  'docs/guides/python-testing.md',
  'docs/guides/python-workers.md',
  'docs/guides/sqs.md',
  'docs/guides/testing.md',
  'docs/guides/tracing.md',
  'docs/guides/webhooks.md',
];

const FIRST_DEAD_LETTER_ID = `rrmq dead ls $1 -o json | node -p 'JSON.parse(fs.readFileSync(0))[0].id'`;

const CONNECT = `
import { connect } from '@rrmq/client';
const client = connect(process.env.RRMQ_URL);
`;

/** Lets a snippet's consumer drain its topic and the copies for `onDead`, and then closes the client. */
const drainAndClose = (topic: string | undefined): string => `
for (let topic = ${JSON.stringify(topic)}; topic !== undefined; ) {
  const { stats, settings } = await client.topics.get(topic);
  if (stats.ready + stats.leased + stats.delayed === 0) topic = settings.copyDeadTo?.topic;
}
await client.close();
`;

/** Completes a snippet that assumes a connected `client`. */
function completeProgram(code: string): string {
  if (code.includes('connect(')) return code;
  const topic = code.includes('.consume(') ? /\.topic\('(.+?)'\)/.exec(code)?.[1] : undefined;
  return CONNECT + code + drainAndClose(topic);
}

/** Writes the page's programs to the cluster's folder, and returns a shell script that runs the whole page. */
function prepareScript(page: string, cluster: TestCluster): string {
  const blocks = page.matchAll(/^```(js|sh)\n(.*?)^```$/gms);
  return Array.from(blocks, ([, language, code = ''], index) => {
    if (language === 'sh') return code;
    const file = `snippet-${index}.mjs`;
    writeFileSync(cluster.folder.file(file), completeProgram(code));
    return `node ${file}\n`;
  }).join('');
}

/** Makes `rrmq` and `@rrmq/client` available in the cluster's folder, as an installation would. */
function install({ folder }: TestCluster): void {
  mkdirSync(folder.file('node_modules/@rrmq'), { recursive: true });
  symlinkSync(join(repository, 'packages/client'), folder.file('node_modules/@rrmq/client'));
  const cli = join(repository, 'apps/cli/bin/rrmq.js');
  writeFileSync(folder.file('rrmq'), `#!/bin/sh\nexec node "${cli}" "$@"\n`, { mode: 0o755 });
}

async function runPage(page: string): Promise<string> {
  const needsPeers = /:700[23]|rrmq cluster|\.cluster\./.test(page);
  await using cluster = await TestCluster.start(needsPeers ? 3 : 1, STEADY_LEADER);
  install(cluster);
  await cluster.leader();
  const filledIn = page
    .replaceAll(/http:\/\/127\.0\.0\.1:700([1-3])/g, (_url, node) => cluster.url(Number(node) - 1))
    .replace(/dead show (\w+) <id>/, `dead show $1 "$(${FIRST_DEAD_LETTER_ID})"`);
  const { path } = cluster.folder;
  const env = {
    PATH: `${path}${delimiter}${process.env['PATH'] ?? ''}`,
    RRMQ_URL: cluster.urls.join(','),
  };
  const args = ['--norc', '-euo', 'pipefail', '-c', prepareScript(filledIn, cluster)];
  const running = promisify(execFile)('bash', args, { cwd: path, env, timeout: PAGE_MS_MAX });
  running.child.stdin?.end();
  return (await running).stdout;
}

describe('the snippets in the manual', () => {
  it.each(Object.entries(EXPECTED))('%s runs from top to bottom', async (file, expected) => {
    const page = readFileSync(join(repository, file), 'utf8');
    let output = await runPage(page);
    for (const text of expected) {
      expect(output).toMatch(text);
      output = output.slice(typeof text === 'string' ? output.indexOf(text) : output.search(text));
    }
  });

  it('the order example refunds after the last retry, and a rerun charges with a new key', async () => {
    const page = readFileSync(join(repository, 'docs/guides/durable-steps.md'), 'utf8');
    const [recipe, rerun] = ['function fulfill', 'fromStep'].map((text) =>
      page.match(/(?<=^```ts\n).*?(?=^```$)/gms)?.find((code) => code.includes(text)),
    );
    const program = `
      await client.topics.ensure('orders', { retention: { maxMessages: 1 } });
      const orders = client.topic('orders');
      const keys = [];
      const call = (name) => (key) => {
        if (!keys.includes(key)) keys.push(key);
        console.log(name, keys.indexOf(key));
        if (name === 'ship' && keys.length === 2) throw new Error('Out of stock');
      };
      const [charge, ship, refund] = ['charge', 'ship', 'refund'].map(call);
      ${recipe}
      const { id } = await orders.publish({});
      await orders.waitFor(id).catch((error) => console.log(error.name));
      ${rerun}
      await orders.waitFor(id);`;
    expect(await runPage(`\`\`\`js\n${program}\n\`\`\``)).toBe(
      'charge 0\nship 1\nship 1\nship 1\nrefund 2\nJobFailed\ncharge 3\nship 4\n',
    );
  });

  it('the refund example pays what was described, even if the body changes during the wait', async () => {
    const page = readFileSync(join(repository, 'docs/guides/durable-steps.md'), 'utf8');
    const recipe = page
      .match(/(?<=^```ts\n).*?(?=^```$)/gms)
      ?.find((code) => code.includes('description: { refund'));
    const program = `
      await client.topics.ensure('refunds', { retention: { maxMessages: 1 } });
      const refunds = client.topic('refunds');
      const pay = (amount) => console.log('paid', amount);
      ${recipe}
      const { id } = await refunds.publish(12);
      for await (const { state } of refunds.watch(id)) if (state === 'waiting') break;
      await refunds.change(id, { body: 1200 });
      await refunds.signal(id, 'approved');
      await refunds.waitFor(id);`;
    expect(await runPage(`\`\`\`js\n${program}\n\`\`\``)).toBe('paid 12\n');
  });

  it('covers every guide', () => {
    const guides = readdirSync(join(repository, 'docs/guides')).map(
      (name) => `docs/guides/${name}`,
    );
    const tested = [...Object.keys(EXPECTED), ...TESTED_ELSEWHERE];
    expect(guides.filter((guide) => !tested.includes(guide))).toEqual([]);
  });
});
