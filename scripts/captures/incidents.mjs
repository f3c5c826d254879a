// Stages an incident in a document pipeline, and takes the screenshots of the incident guide.
import { setTimeout as delay } from 'node:timers/promises';

const HOUR_MS = 3_600_000;

/**
 * @param {string} url
 * @param {string} path
 * @param {object} body
 */
async function send(url, path, body, method = 'POST') {
  const init = {
    method,
    headers: { 'content-type': 'application/json', 'rrmq-worker': 'pipeline-7d9f:412' },
    body: JSON.stringify(body),
  };
  const response = await fetch(`${url}/v1/${path}`, init);
  if (!response.ok) throw new Error(`${path} failed: ${await response.text()}`);
  return /** @type {{ messages: { token: string }[] }} */ (await response.json());
}

/** @param {string} url */
async function stageIncident(url) {
  /** @type {(topic: string, action: string, body: object) => ReturnType<typeof send>} */
  const post = (topic, action, body) => send(url, `topics/${topic}/${action}`, body);
  /** @type {(topic: string, max?: number) => Promise<string[]>} */
  const lease = async (topic, max = 1) =>
    (await post(topic, 'receive', { max, waitMs: 10_000, leaseMs: HOUR_MS })).messages.map(
      ({ token }) => token,
    );
  /** @type {(topic: string, length: number, key?: string) => Promise<unknown>} */
  const fill = (topic, length, key) =>
    post(topic, 'messages', {
      messages: Array.from({ length }, (_, index) => ({
        body: { document: `doc-${100 + index}` },
        key,
      })),
    });
  /** @type {(runMs: number, name: string, result: unknown, next: object) => Promise<unknown>} */
  const runDocument = async (runMs, name, result, next) => {
    const [token] = await lease('documents');
    await delay(runMs);
    return post('documents', 'steps', {
      token,
      steps: [{ name, kind: 'run', runMs, result }, next],
      suspend: true,
    });
  };

  for (const topic of ['documents', 'ocr', 'index', 'emails', 'exports'])
    await send(url, `topics/${topic}`, { retention: { completedMs: HOUR_MS } }, 'PUT');
  for (let number = 1; number <= 12; number++) {
    const body = { file: `scan-${number}.pdf` };
    const messages = [
      { name: 'read', topic: 'ocr', body },
      { name: 'index', topic: 'index', body, after: ['read'] },
      { name: 'notify', topic: 'emails', body, after: ['index'] },
    ];
    await send(url, 'flows', {
      name: 'import',
      key: `customer-${number}`,
      dedupId: `scan-${number}`,
      messages,
    });
    await post('ocr', 'reject', {
      tokens: await lease('ocr'),
      reason: `Page ${number} is unreadable`,
    });
  }
  await fill('emails', 19);
  await post('emails', 'reject', {
    tokens: await lease('emails', 19),
    reason: 'SMTP 421: service not available',
  });
  await fill('exports', 240, 'customer-4');
  await lease('exports');

  await post('documents', 'messages', {
    body: { file: 'lease.pdf' },
    key: 'customer-9',
    dedupId: 'doc-17',
  });
  const child = { name: 'page-1', kind: 'call', message: { topic: 'ocr', body: { page: 1 } } };
  await runDocument(800, 'split', { pages: 1 }, child);
  await delay(2000);
  await post('ocr', 'ack', { tokens: await lease('ocr'), result: { words: 412 } });
  const approval = { name: 'approved', kind: 'signal', timeoutMs: 72 * HOUR_MS };
  await runDocument(1500, 'summarize', 'An office lease for two years.', approval);
}

/**
 * @param {string} url
 * @param {import('playwright-core').Page} page
 * @param {(name: string) => string} pathFor Returns the file for a screenshot.
 */
export async function captureIncidents(url, page, pathFor) {
  /** @type {(name: string, selector: string) => Promise<void>} */
  const captureDownTo = async (name, selector) => {
    const { y = 0, height = 0 } = (await page.locator(selector).boundingBox()) ?? {};
    const clip = { x: 0, y: 0, width: page.viewportSize()?.width ?? 0, height: y + height + 12 };
    await page.screenshot({ path: pathFor(name), fullPage: true, clip });
  };
  await stageIncident(url);
  await page.goto(`${url}/ui/#/topics/documents/messages/dedup:doc-17`);
  await captureDownTo('incident-steps', '[aria-label="Steps"]');
  await page.goto(`${url}/ui/#/search?search=customer-9`);
  await page.getByText('Showing 4 jobs').waitFor();
  await captureDownTo('incident-search', '[aria-label="Results"]');
  await page.goto(`${url}/ui/#/topics/exports`);
  await captureDownTo('incident-diagnosis', '[aria-label="Statistics"]');
  await page.goto(`${url}/ui/#/`);
  await page
    .getByRole('region', { name: 'Dead letters by root cause' })
    .screenshot({ path: pathFor('incident-causes') });
  await page.getByRole('button', { name: 'Redrive dead letters' }).click();
  await page.getByLabel('Failed since').fill('2h');
  await page.getByLabel('Jobs per second').fill('100');
  await page.getByRole('button', { name: 'Redrive 31 jobs' }).waitFor();
  await page.getByRole('dialog').screenshot({ path: pathFor('incident-redrive') });
}
