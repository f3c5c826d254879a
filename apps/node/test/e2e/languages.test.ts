import { execFile, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';

const IS_LONG = process.env['RRMQ_TEST_LONG'] === '1';

/** Longer than it takes to download and compile a generator on a starved machine, in ms. */
const SECTION_MS_MAX = 540_000;

interface Language {
  /** A command that succeeds if the language is installed. */
  readonly needs: string;
  /** Whether the section takes long to download or compile its tools. */
  readonly isSlow: boolean;
  /** Whether `.ci/run` has installed the tools, so that the section must run. */
  readonly isRequired?: boolean;
}

/** The languages, by the title of their section. */
const LANGUAGES: Readonly<Record<string, Language>> = {
  Python: {
    needs: 'python3 -c "import ensurepip"',
    isSlow: true,
    isRequired: process.env['RRMQ_TEST_PYTHON'] === '1',
  },
  Go: {
    needs: 'go version && curl --version',
    isSlow: true,
    isRequired: process.env['RRMQ_TEST_GO'] === '1',
  },
  PHP: { needs: 'php --version', isSlow: false },
  Java: { needs: 'javac -version', isSlow: false },
  'C#': { needs: 'dotnet --list-sdks | grep "^[1-9][0-9]"', isSlow: true },
};

const env = {
  ...process.env,
  DOTNET_CLI_TELEMETRY_OPTOUT: '1',
  DOTNET_NOLOGO: '1',
  CGO_ENABLED: '0',
};

const page = readFileSync(
  new URL('../../../../docs/guides/other-languages.md', import.meta.url),
  'utf8',
);
const sections = new Map(page.split(/^## /m).map((text) => [text.split('\n', 1)[0] ?? '', text]));

/** The name of a file at the end of a paragraph, and the block below it. */
const PROGRAM = /`([\w.]+)`:\n\n```\w+\n(.*?)^```$/ms;

function canRun(title: string): boolean {
  const { needs = 'false', isSlow = false, isRequired = false } = LANGUAGES[title] ?? {};
  if (isRequired) return true;
  const isThere = (): boolean => spawnSync('sh', ['-c', needs], { env }).status === 0;
  const lack = isSlow && !IS_LONG ? 'RRMQ_TEST_LONG=1' : !isThere() && 'the language';
  if (lack !== false) process.stderr.write(`the program in ${title} is not run without ${lack}\n`);
  return lack === false;
}

/** Uses the pinned Python packages that are already installed. The script fails if the page names another version. */
const withInstalledPackages = (script: string): string =>
  script
    .replace(/^python3 -m venv .*\n/m, '')
    .replace('pip install ./', 'export PYTHONPATH=')
    .replace('pip install ', 'pip install --no-index ');

/** Saves the program of a section, and runs its commands. Resolves to what they printed last. */
async function runSection(section: string, url: string): Promise<string> {
  using folder = new TempFolder();
  const text = section.replaceAll('http://127.0.0.1:7001', url);
  const [, file = '', program = ''] = PROGRAM.exec(text) ?? [];
  writeFileSync(folder.file(file), program);
  const blocks = Array.from(text.matchAll(/^```sh\n(.*?)^```$/gms), ([, block = '']) => block);
  const script = blocks.join('echo next-block\n');
  const options = { cwd: folder.path, env, timeout: SECTION_MS_MAX };
  const args = ['-ec', IS_LONG ? script : withInstalledPackages(script)];
  const { stdout, stderr } = await promisify(execFile)('sh', args, options);
  // The Python generator succeeds even if it leaves out an operation or a schema. Only a restore has no JSON form.
  expect(stdout + stderr).not.toMatch(
    /(?<!POST \/v1\/backup .*)Endpoint will not be generated|Unable to (?:parse|process) schema/,
  );
  return stdout.split('next-block').at(-1) ?? '';
}

describe('docs/guides/other-languages.md', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.start(2, STEADY_LEADER);
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  it('has no program that is not run here', () => {
    const titles = [...sections].filter(([, text]) => PROGRAM.test(text)).map(([title]) => title);
    expect(titles).toEqual(Object.keys(LANGUAGES));
  });

  for (const title of Object.keys(LANGUAGES)) {
    (canRun(title) ? describe : describe.skip)(title, () => {
      it('keeps the settings of the topic, and publishes, receives and acks', async () => {
        await using client = connect(cluster.urls, { timeoutMs: 30_000 });
        const follower = cluster.url(1 - (await cluster.leader()).index);
        const retention = { maxMessages: 9 };
        const { settings } = await client.topics.create('orders', { retention, concurrency: 3 });
        try {
          expect(await runSection(sections.get(title) ?? '', follower)).toMatch(/item\W+tea/);
          const topic = await client.topics.get('orders');
          expect(topic.settings).toEqual(settings);
          expect(topic.stats).toMatchObject({ published: 1, acked: 1, ready: 0, leased: 0 });
        } finally {
          await client.topics.delete('orders').catch(() => undefined);
        }
      });
    });
  }
});
