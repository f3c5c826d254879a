// Builds the wheels, and follows the Python guides in a new virtual environment that has no Node.js on its PATH.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { freePortRow } from '@rrmq/test-support/free-ports';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import { read, root } from './repository-files.ts';

// `.ci/run` sets the variable, so a missing Python fails there.
const isEnabled =
  process.env['RRMQ_TEST_PYTHON'] === '1' ||
  spawnSync('python3', ['-c', 'import ensurepip, sys; assert sys.version_info >= (3, 10)'])
    .status === 0;

const GUIDE = read('docs/guides/python-tasks.md').replaceAll(/^<!--[^]*?-->$/gm, '');
/** After the first publication, the guide lacks this line, and its other command alone would install the published wheels. */
const LOCAL_INSTALL = 'pip install --no-index --no-deps --find-links out rrmq rrmq-server';
/** A last resort for a hung command. An installation downloads Node.js. */
const COMMAND_MS_MAX = 300_000;

const listBlocks = (page: string, language: string): string[] =>
  Array.from(page.matchAll(/^```(\w+)\n([^]*?)^```$/gm))
    .filter(([, found]) => found === language)
    .map(([, , code = '']) => code);

const isListening = async (url: string): Promise<boolean> =>
  fetch(`${url}/status`).then(
    () => true,
    () => false,
  );

(isEnabled ? describe : describe.skip)('the wheels', () => {
  let folder: TempFolder;
  const running: (() => Promise<unknown>)[] = [];

  function shellOptions() {
    const inherited = Object.entries(process.env).filter(
      ([name]) => !/^(?:RRMQ_|NODE_|PYTHONPATH$)/.test(name),
    );
    const env = { ...Object.fromEntries(inherited), PATH: folder.file('venv/bin') };
    return { cwd: folder.path, env, shell: '/bin/sh' };
  }

  function run(line: string, input = ''): { status: number | null; output: string } {
    const options = { ...shellOptions(), input, timeout: COMMAND_MS_MAX };
    const { status, stdout, stderr } = spawnSync(line, { ...options, encoding: 'utf8' });
    return { status, output: stdout + stderr };
  }

  /** Starts a command, and waits until it has printed the text. */
  async function start(line: string, text = '') {
    const child = spawn(`exec ${line}`, shellOptions());
    const exited = once(child, 'exit');
    let output = '';
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', (chunk: string) => (output += chunk));
    /** Resolves to the exit code and the signal. */
    const stop = async (signal: NodeJS.Signals): Promise<unknown[]> => {
      child.kill(signal);
      return exited;
    };
    running.push(async () => stop('SIGKILL'));
    await until(
      () => `"${text}" from ${line}: ${output}`,
      () => output.includes(text),
    );
    return { stop, output };
  }

  beforeAll(() => {
    folder = new TempFolder();
    const pytest = /^pytest==.*/m.exec(read('packages/python/requirements-dev.txt'))?.[0];
    const setUp = (command: string, ...args: string[]) =>
      spawnSync(command, args, { cwd: root, encoding: 'utf8' });
    const results = [
      setUp(process.execPath, 'scripts/pack-python.mjs', '--native', folder.file('out')),
      setUp('python3', '-m', 'venv', folder.file('venv')),
      ...[...new Set([LOCAL_INSTALL, ...(GUIDE.match(/^pip .*/gm) ?? [])])].map((line) =>
        run(line),
      ),
      run(`pip install --no-compile ${pytest}`),
    ];
    const failed = results.find(({ status }) => status !== 0);
    if (failed !== undefined) throw new Error(`The setup failed: ${JSON.stringify(failed)}`);
  });

  afterEach(async () => {
    await Promise.all(running.splice(0).map(async (stop) => stop()));
  });

  afterAll(() => folder[Symbol.dispose]());

  it('run the first task and handler of the guides, and show them in the dashboard', async () => {
    expect(run('command -v node').output).toBe('');
    const port = await freePortRow(3, 100);
    const page = GUIDE.replaceAll(':7001', `:${port}`);
    const handlers = read('docs/guides/python.md').replaceAll(':7001', `:${port}`);
    const [worker = '', producer] = listBlocks(handlers, 'python');
    const [command] = page.match(/^rrmq .*/m) ?? [];
    const cluster = await start(`${command} --base-port ${port}`, 'Press Ctrl-C');

    mkdirSync(folder.file('app'));
    writeFileSync(folder.file('app/tasks.py'), listBlocks(page, 'python')[0] ?? '');
    const [enqueue = ''] = page.match(/^python -c .*/m) ?? [];
    const [work = ''] = page.match(/^rrmq-worker .*/m) ?? [];
    expect(run(enqueue)).toEqual({ status: 0, output: '' });
    const tasks = await start(work, 'Sent the receipt for order 42');
    expect(await tasks.stop('SIGTERM')).toEqual([0, null]);

    writeFileSync(folder.file('worker.py'), worker);
    const consumer = await start('python worker.py');
    expect(run('python', producer)).toEqual({ status: 0, output: '49\n' });
    expect(await consumer.stop('SIGTERM')).toEqual([0, null]);

    const [, dashboard = ''] = /<(http:\S+\/ui\/)>/.exec(page) ?? [];
    expect(cluster.output).toContain(dashboard);
    expect(await (await fetch(dashboard)).text()).toContain('main.js');
    const executable = findBrowser();
    if (executable !== undefined) {
      await using browser = await startBrowser(executable);
      const tab = await browser.newPage();
      await tab.goto(dashboard);
      for (const name of ['emails', 'squares'])
        await tab.getByRole('link', { name }).first().waitFor();
    }

    expect(await cluster.stop('SIGINT')).toEqual([0, null]);
    expect(await isListening(`http://127.0.0.1:${port}`)).toBe(false);
  });

  it.each([
    ['SIGTERM', [0, null]],
    ['SIGKILL', [null, 'SIGKILL']],
  ] as const)('pass %s to the server', async (signal, exit) => {
    const port = await freePortRow(1, 100);
    const line = `rrmq-node --peers 127.0.0.1:${port} --advertise 127.0.0.1 --data-dir "${signal} data"`;
    const node = await start(line, '"listening"');
    expect(await node.stop(signal)).toEqual(exit);
    expect(await isListening(`http://127.0.0.1:${port}`)).toBe(false);
  });

  it.each([
    ['rrmq-node --unknown', 2],
    ['rrmq status --url http://127.0.0.1:1', 4],
  ])('pass on the exit code of %s', (line, status) => {
    expect(run(line)).toMatchObject({ status });
  });

  it('give each test its own server, with the fixture of the testing guide', () => {
    const [conftest = '', ...examples] = listBlocks(read('docs/guides/python-testing.md'), 'py');
    const isolation = `
import pytest, socket

urls = []

def test_squares_a_number(rrmq_url):
    with rrmq.connect(rrmq_url) as client:
        client.topics.ensure("squares", retention=60)
        squares = client.topic("squares")
        squares.start(lambda job: job.body**2)
        assert squares.publish_and_wait(7) == 49

@pytest.mark.parametrize("round", [1, 2])
def test_is_empty(rrmq_url, round):
    urls.append(rrmq_url)
    with rrmq.connect(rrmq_url) as client, pytest.raises(rrmq.RrmqError, match="squares"):
        client.topic("squares").count()

def test_has_stopped():
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", int(urls[-1].rpartition(":")[2])))
`;
    mkdirSync(folder.file('project'));
    writeFileSync(folder.file('project/conftest.py'), conftest);
    writeFileSync(folder.file('project/test_example.py'), examples.join('\n') + isolation);
    expect(run('pytest -W error project').output).toContain(' 5 passed in ');
  });

  it('stop a temporary server when its test run is killed', async () => {
    const program = `
import rrmq.testing, time
with rrmq.testing.temporary_server() as url:
    print(url, "is up", flush=True)
    time.sleep(600)`;
    const tests = await start(`python -c '${program}'`, 'is up');
    const [url = ''] = tests.output.split(' ');
    expect(await isListening(url)).toBe(true);
    await tests.stop('SIGKILL');
    await until('the exit of the server', async () => !(await isListening(url)));
  });

  it('leave a pytest run alone unless it enables the fixture', () => {
    mkdirSync(folder.file('unrelated'));
    const test = 'import sys\ndef test(): assert not [m for m in sys.modules if "rrmq" in m]\n';
    writeFileSync(folder.file('unrelated/test_modules.py'), test);
    expect(run('pytest unrelated').output).toContain(' 1 passed in ');
  });

  it('have the manual for coding assistants beside the SDK', () => {
    const program = `
import pathlib, rrmq
for name in "llms.txt", "llms-full.txt", "manual/docs/guides/python.md":
    print(pathlib.Path(rrmq.__file__).parent.joinpath(name).is_file())`;
    expect(run('python', program)).toEqual({ status: 0, output: 'True\nTrue\nTrue\n' });
  });

  it("keep the server out of the SDK's own dependencies", () => {
    expect(run('pip show rrmq').output).toMatch(/^Requires: certifi, h11, typing.extensions$/m);
  });

  it("have a platform tag and the licenses of the server's libraries", () => {
    const wheels = readdirSync(folder.file('out')).filter((name) => name.includes('server'));
    expect(wheels.filter((name) => name.endsWith('-any.whl'))).toEqual([]);
    const program = `
import importlib.metadata
files = importlib.metadata.files("rrmq-server")
print([file.read_text() for file in files if file.parent.name == "third-party"])`;
    const { output } = run('python', program);
    for (const name of ['express', 'commander', 'preact', 'OpenLDAP', 'LZ4'])
      expect(output).toContain(name);
  });
});
