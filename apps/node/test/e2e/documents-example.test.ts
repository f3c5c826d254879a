import { describe, expect, it } from '@jest/globals';
import { type JobStatus, connect } from '@rrmq/client';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { freePorts } from '@rrmq/test-support/free-ports';
import { hasPostgres, startPostgres } from '@rrmq/test-support/postgres';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import {
  FAST_KEEP_ALIVES,
  expectProxyableStream,
  startExample,
} from '../support/example-process.ts';

const TEXT = 'one\n\ntwo words\n\nthree more words\n';
const SUMMARY = 'Pages: 3. Words: 6.';
const STEPS = ['split', 'page-1', 'page-2', 'page-3', 'summarize', 'approved', 'cooling-off'];

const startServer = (file: string, port: number, env: NodeJS.ProcessEnv) =>
  startExample(process.execPath, ['--import', 'tsx', ...FAST_KEEP_ALIVES, file], {
    ...env,
    PORT: String(port),
    COOLING_OFF_MS: '50',
  });

const post = (port: number, path: string, body: unknown) =>
  fetch(`http://127.0.0.1:${port}/documents${path}`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(body),
  });

const browserPath = findBrowser();
if (browserPath === undefined)
  process.stderr.write('The document page is not tested without Chromium.\n');

(browserPath === undefined ? describe.skip : describe)('the document pipeline in examples', () => {
  it('shows the steps of an upload live, and completes after an approval', async () => {
    await using cluster = await TestCluster.start(1);
    await using client = connect(cluster.urls);
    const [port = 0] = await freePorts(1);
    using server = startServer('documents/server.ts', port, { RRMQ_URL: cluster.url(0) });
    await using browser = await startBrowser(browserPath ?? '');
    const page = await browser.newPage();
    page.setDefaultTimeout(PATIENCE_MS);
    const errors: Error[] = [];
    page.on('pageerror', (error) => errors.push(error));
    const upload = async (text: string) => {
      const file = { name: 'report.txt', mimeType: 'text/plain', buffer: Buffer.from(text) };
      await page.getByLabel('Text file').setInputFiles(file);
      await page.getByRole('button', { name: 'Upload' }).click();
    };
    await server.prints('Listening');

    await page.goto(`http://127.0.0.1:${port}/?id=missing`);
    await page.getByText('The document could not be loaded.').waitFor();
    await upload(' ');
    await page.getByText('The document is empty.').waitFor();

    await client.topics.pause('documents.pages', { only: 'receiving' });
    await upload(TEXT);
    await page.getByRole('row', { name: 'page-3 pending' }).waitFor();
    expect(await page.getByLabel('Your name').isVisible()).toBe(false);
    await client.topics.resume('documents.pages');
    await page.getByText('Waiting for approval').waitFor();

    await page.reload();
    await page.getByText('Waiting for approval').waitFor();
    expect(await page.locator('#summary').textContent()).toBe(SUMMARY);
    const id = new URL(page.url()).searchParams.get('id') ?? '';
    await expectProxyableStream(`http://127.0.0.1:${port}/documents/${id}/events`);
    await page.getByLabel('Your name').fill('<b>Legal</b>');
    await page.getByRole('button', { name: 'Approve' }).click();
    await page.getByText('Approved by <b>Legal</b>').waitFor();
    expect(await page.getByRole('cell').allTextContents()).toEqual(
      STEPS.flatMap((name) => [name, 'completed']),
    );
    expect(errors).toEqual([]);
    expect(await server.stop()).toEqual({ exit: 0, stderr: '' });
  });
});

const hasStack = hasPostgres && process.env['RRMQ_TEST_PYTHON'] === '1';
if (!hasStack)
  process.stderr.write(
    'The NestJS example is not tested without PostgreSQL and RRMQ_TEST_PYTHON=1.\n',
  );

(hasStack ? describe : describe.skip)('the document pipeline with NestJS and Python', () => {
  it('completes each document and page once, through a leader kill and a deploy', async () => {
    await using cluster = await TestCluster.start(3);
    await using postgres = await startPostgres();
    await using client = connect(cluster.urls);
    const env = {
      RRMQ_URL: cluster.urls.join(','),
      DATABASE_URL: postgres.url,
      PYTHONPATH: '../packages/python/src',
    };
    const startWorker = () => startExample('python3', ['documents-nestjs/page_worker.py'], env);
    const [oldPort = 0, newPort = 0] = await freePorts(2);
    const ids: string[] = [];
    const upload = async (port: number) => {
      const response = await post(port, '', { customer: `customer-${ids.length % 2}`, text: TEXT });
      expect(response.status).toBe(201);
      const { id } = (await response.json()) as { id: string };
      ids.push(id);
      return id;
    };
    const watch = (port: number, id: string) =>
      fetch(`http://127.0.0.1:${port}/documents/${id}/events`);
    const approve = async (port: number, id: string) =>
      (await post(port, `/${id}/approval`, { by: 'Legal' })).status;
    const untilRow = (sql: string) =>
      until(sql, async () => (await postgres.pool.query<object>(sql)).rows[0]);
    const untilRelayed = () => untilRow('SELECT FROM rrmq_outbox HAVING count(*) = 0');

    using oldApp = startServer('documents-nestjs/main.ts', oldPort, env);
    await oldApp.prints('Listening');
    using oldWorker = startWorker();
    expect((await post(oldPort, '', { customer: 'acme', text: '' })).status).toBe(400);
    expect(await approve(oldPort, 'missing')).toBe(404);

    // Kill the leader while Python reads pages, and upload during the election.
    const leader = await cluster.leader();
    const first = await upload(oldPort);
    await oldWorker.prints('Reading');
    await cluster.node(leader.index).kill();
    const second = await upload(oldPort);
    const interrupted = (await watch(oldPort, second)).text().catch(() => '');
    await untilRelayed();

    // A row lock keeps the old application inside a `save` step until the deploy has begun.
    const locker = await postgres.pool.connect();
    using _ = { [Symbol.dispose]: () => locker.release(true) };
    await locker.query('BEGIN');
    await locker.query('SELECT FROM documents WHERE id = $1 FOR UPDATE', [first]);
    expect(await approve(oldPort, first)).toBe(204);
    await untilRow(`SELECT FROM pg_stat_activity WHERE wait_event = 'transactionid'`);

    using newApp = startServer('documents-nestjs/main.ts', newPort, env);
    await newApp.prints('Listening');
    for (let i = 0; i < 2; i++) await upload(oldPort);
    // The first two documents had six pages, so the worker has now begun the new ones.
    await oldWorker.prints('Reading', 7);
    const stopping = oldApp.stop();
    using newWorker = startWorker();
    expect(await oldWorker.stop()).toMatchObject({ exit: 0 });
    await locker.query('COMMIT');
    // Nest raises the signal again after its shutdown hooks have run.
    expect(await stopping).toMatchObject({ exit: 'SIGTERM' });
    await interrupted;

    await upload(newPort);
    await newWorker.prints('Reading');
    await untilRelayed();
    await expectProxyableStream(`http://127.0.0.1:${newPort}/documents/${second}/events`);
    const streams = await Promise.all(ids.map((id) => watch(newPort, id)));
    for (const id of ids.slice(1)) expect(await approve(newPort, id)).toBe(204);
    for (const stream of streams) {
      const { result, steps } = JSON.parse(
        (await stream.text()).match(/(?<=^data: ).*/gm)?.at(-1) ?? '',
      ) as JobStatus;
      expect(result).toEqual({ status: 'approved', by: 'Legal', summary: SUMMARY });
      expect(steps.map(({ name }) => name).toSorted()).toEqual([...STEPS, 'save'].toSorted());
    }

    const { rows } = await postgres.pool.query('SELECT status, summary FROM documents');
    expect(rows).toEqual(ids.map(() => ({ status: 'approved', summary: SUMMARY })));
    for (const [topic, completed] of [
      ['documents', ids.length],
      ['documents.pages', 3 * ids.length],
    ] as const) {
      const { stats } = await client.topics.get(topic);
      expect(stats).toMatchObject({ completed, ready: 0, leased: 0, delayed: 0, dead: 0 });
    }
    expect(await (await fetch(`http://127.0.0.1:${newPort}/`)).text()).toContain(
      'Document pipeline',
    );
  });
});
