// Runs the snippets of the README, the tutorial and the guides in order, against a real cluster.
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
  'README.md': ['Sending an email to ada@example.com'],
  'docs/getting-started/tutorial.md': ['Sent to ada', '{"to":"grace"}', /^ *101$/m],
  'docs/guides/workers.md': ['Resizing cat.png', 'Finished panorama.png', '20 squared is 400'],
  'docs/guides/jobs.md': ['Pages: 3', /order 4711.*"pages":3/s, 'Replayed as'],
  'docs/guides/flows.md': ['Shipping order 42', 'Total: 60', 'completed'],
  'docs/guides/durable-steps.md': ['Refund approved by accounting'],
  'docs/guides/output-and-conversations.md': ['Hello, Ada!\nThe answer is 42.\n'],
  'docs/guides/migrating.md': ['Sending welcome to ada@example.com', 'report for May'],
  'docs/guides/retries-and-dead-letters.md': [
    'Charged order 2',
    'rejected The card has expired',
    /Upload 9 failed: .*The file is empty/,
  ],
  'docs/guides/deduplication.md': [
    'Same message: true',
    'true\nfalse\nIndexing version 3',
    /("id":"\d+-2").*\1/s,
  ],
  'docs/guides/ordering-and-rate-limits.md': ['customer-1: open account', 'customer-1: deposit'],
  'docs/guides/schedules.md': ['Next run:', 'published'],
  'docs/guides/fan-out.md': ['analytics', 'receipts'],
};

/** These guides have tests of their own. */
const TESTED_ELSEWHERE = [
  'docs/guides/browsers-and-edge.md',
  'docs/guides/dashboard.md',
  'docs/guides/django.md',
  'docs/guides/incidents.md',
  'docs/guides/nestjs.md',
  'docs/guides/other-languages.md',
  'docs/guides/outbox.md',
  'docs/guides/python.md',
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

/** Lets a snippet's consumer drain its topic, and then closes the client. */
const drainAndClose = (topic: string | undefined): string => `
for (const topic of ${JSON.stringify(topic === undefined ? [] : [topic])}) {
  for (let busy = 1; busy > 0; ) {
    const { ready, leased, delayed } = (await client.topics.get(topic)).stats;
    busy = ready + leased + delayed;
  }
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
  const blocks = page.matchAll(/(?:as `([\w.]+)`:\n\n)?^```(js|sh)\n(.*?)^```$/gms);
  return Array.from(blocks, ([, savedAs, language, code = ''], index) => {
    // tarballs.test.ts and `pnpm release:rehearse` cover the installation commands.
    if (language === 'sh') return /^np[mx] /m.test(code) ? '' : code;
    const file = savedAs ?? `snippet-${index}.mjs`;
    writeFileSync(cluster.folder.file(file), completeProgram(code));
    return savedAs === undefined ? `node ${file}\n` : '';
  }).join('');
}

/** Makes `rrmq` and `@rrmq/client` available in the cluster's folder, as an installation would. */
function install({ folder }: TestCluster): void {
  mkdirSync(folder.file('node_modules/@rrmq'), { recursive: true });
  symlinkSync(join(repository, 'packages/client'), folder.file('node_modules/@rrmq/client'));
  const cli = join(repository, 'apps/cli/bin/rrmq.js');
  writeFileSync(folder.file('rrmq'), `#!/bin/sh\nexec node "${cli}" "$@"\n`, { mode: 0o755 });
  // Without this option, curl exits with 0 after an error response.
  writeFileSync(folder.file('.curlrc'), 'fail\n');
}

async function runPage(page: string): Promise<string> {
  await using cluster = await TestCluster.start(3, STEADY_LEADER);
  install(cluster);
  const leader = cluster.node((await cluster.leader()).index);
  const filledIn = page
    .replaceAll(/http:\/\/127\.0\.0\.1:700([1-3])/g, (_url, node) => cluster.url(Number(node) - 1))
    .replace('<pid>', String(leader.pid))
    .replace(/dead show (\w+) <id>/, `dead show $1 "$(${FIRST_DEAD_LETTER_ID})"`);
  const { path } = cluster.folder;
  const env = {
    PATH: `${path}${delimiter}${process.env['PATH'] ?? ''}`,
    CURL_HOME: path,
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
    for (const [, shown] of page.matchAll(/^```text\n(.*?)^```$/gms))
      expect(output).toContain(shown);
    for (const text of expected) {
      expect(output).toMatch(text);
      output = output.slice(typeof text === 'string' ? output.indexOf(text) : output.search(text));
    }
  });

  it('covers every guide', () => {
    const guides = readdirSync(join(repository, 'docs/guides')).map(
      (name) => `docs/guides/${name}`,
    );
    const tested = [...Object.keys(EXPECTED), ...TESTED_ELSEWHERE];
    expect(guides.filter((guide) => !tested.includes(guide))).toEqual([]);
  });
});
