// The traffic of a small online shop, for the dashboard screenshot. The shop is healthy, except
// for a bug that fails some of its invoices.
import { setTimeout as delay } from 'node:timers/promises';

/**
 * @typedef {object} Workload
 * @property {number} rate Mean number of messages published per second.
 * @property {number} runMs Mean time that a worker needs for a batch.
 * @property {readonly string[]} workers
 * @property {readonly string[]} [errors] Reasons for failures, most frequent first.
 * @property {number} [brokenEvery] Every nth job fails on all attempts. Other retries succeed.
 */

/** @typedef {{ token: string, failures: number, body: { order: number } }} Job */

/** @type {Readonly<Record<string, Workload>>} */
const TOPICS = {
  orders: {
    rate: 14,
    runMs: 120,
    workers: ['checkout-7d9f:412', 'checkout-b21c:388'],
    errors: ['PaymentError: gateway timed out'],
  },
  'emails.transactional': {
    rate: 9,
    runMs: 300,
    workers: ['mailer-5c8e:97'],
    errors: ['SMTP 421: try again later'],
  },
  'webhooks.outgoing': {
    rate: 5,
    runMs: 600,
    workers: ['forwarder-0a41:23'],
    errors: ['HTTP 503 Service Unavailable', 'Error: connect ETIMEDOUT'],
  },
  'invoices.render': {
    rate: 0.5,
    runMs: 900,
    brokenEvery: 6,
    workers: ['pdf-9e77:1204'],
    errors: ['TypeError: invoice.address is undefined'],
  },
  'search.reindex': { rate: 3, runMs: 200, workers: ['indexer-31fa:58'] },
};

/**
 * Creates the topics, and runs producers and workers until `signal` is aborted.
 * @param {string} url
 * @param {AbortSignal} signal
 */
export async function runShop(url, signal) {
  /** @type {(path: string, body: object, options?: { method?: string, worker?: string }) => Promise<unknown>} */
  const call = async (path, body, { method = 'POST', worker } = {}) => {
    const headers = {
      'content-type': 'application/json',
      ...(worker && { 'rrmq-worker': worker }),
    };
    const init = { method, headers, body: JSON.stringify(body), signal };
    const response = await fetch(`${url}/v1/${path}`, init);
    if (!response.ok) throw new Error(`${path} failed: ${await response.text()}`);
    return response.json();
  };

  /** @type {(topic: string, workload: Workload) => Promise<void>} */
  const produce = async (topic, { rate }) => {
    for (let second = 0, due = 1, order = 4711; ; second++) {
      const messages = Array.from({ length: Math.floor(due) }, () => ({
        body: { order: order++ },
      }));
      if (messages.length > 0) await call(`topics/${topic}/messages`, { messages });
      const wave = 1 + 0.35 * Math.sin(second / 45) + 0.2 * Math.sin(second / 13 + rate);
      due += rate * wave - messages.length;
      await delay(1000, undefined, { signal });
    }
  };

  /** @type {(topic: string, workload: Workload, worker: string) => Promise<void>} */
  const work = async (topic, { runMs, errors = [], brokenEvery }, worker) => {
    for (;;) {
      const received = await call(`topics/${topic}/receive`, { max: 10, waitMs: 5000 }, { worker });
      const { messages } = /** @type {{ messages: Job[] }} */ (received);
      if (messages.length === 0) continue;
      await delay(runMs * (0.5 + Math.random()), undefined, { signal });
      const failed = messages.filter(({ failures, body }) =>
        brokenEvery === undefined
          ? errors.length > 0 && failures === 0 && Math.random() < 0.005
          : body.order % brokenEvery === 0,
      );
      const ack = messages.filter((each) => !failed.includes(each)).map(({ token }) => token);
      const reason = `${errors[Math.floor(Math.random() ** 2 * errors.length)]}\n    at handle (worker.js:42:11)`;
      const nack = failed.map(({ token }) => ({ token, reason }));
      await call(`topics/${topic}/settle`, { ack, nack }, { worker });
    }
  };

  const settings = { maxFailures: 2, backoff: { initialMs: 10_000 } };
  for (const topic of Object.keys(TOPICS))
    await call(`topics/${topic}`, settings, { method: 'PUT' });
  await Promise.all(
    Object.entries(TOPICS).flatMap(([topic, workload]) => [
      produce(topic, workload),
      ...workload.workers.map((worker) => work(topic, workload, worker)),
    ]),
  );
}
