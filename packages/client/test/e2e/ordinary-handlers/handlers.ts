/**
 * Handlers as users of BullMQ and Inngest write them before they have read the manual. A name that ends in `Fixed` is the
 * same handler after its author has followed the advice. The Python twin is `python/tests/ordinary_handlers.py`.
 */
import { randomUUID } from 'node:crypto';
import { type Delivery, JobFailed, Reject } from '@rrmq/client';
import type { Shop } from '@rrmq/test-support/handler-rules/shop';

type Job = Delivery<{ readonly dueAt: number }>;
export type OrdinaryHandler = (job: Job, shop: Shop) => Promise<unknown>;

export interface Task {
  readonly do: 'price' | 'ship' | 'renew';
  readonly id: number;
  readonly url?: string;
}

/** The handler of all children. */
export async function runTask({ body }: Delivery<Task>, shop: Shop): Promise<unknown> {
  if (body.do === 'renew') return { until: await shop.value('SELECT placed_at FROM orders') };
  if (body.do === 'ship' && body.id === 2) throw new Reject('The address is invalid');
  await shop.send(`${body.do} ${body.id}`);
  // An update moves its row, so a query without `ORDER BY` then has another order.
  if (body.id % 2 === 1) await shop.rows('UPDATE items SET synced = true WHERE id = $1', body.id);
  return body.id * 10;
}

const DAY_MS = 86_400_000;

async function request<Body>(url: string, init?: RequestInit): Promise<Body> {
  const response = await fetch(url, init);
  if (response.ok) return (await response.json()) as Body;
  throw Object.assign(new Error(`The status is ${response.status}`), { code: 'unavailable' });
}

const post = (url: string): Promise<{ id: string }> => request(url, { method: 'POST' });
const getRate = async (shop: Shop): Promise<number> =>
  (await request<{ rate: number }>(`${shop.api}/rates`)).rate;
const isExported = async (shop: Shop): Promise<boolean> =>
  (await request<{ isDone: boolean }>(`${shop.api}/export`)).isDone;
const listIds = async (shop: Shop, clauses = ''): Promise<number[]> =>
  (await shop.rows<{ id: number }>(`SELECT id FROM items ${clauses}`)).map(({ id }) => id);

async function syncItem(shop: Shop, id: number): Promise<void> {
  await shop.send(`sync ${id}`);
  await shop.rows('UPDATE items SET synced = true WHERE id = $1', id);
}

async function packAndShip(job: Job, shop: Shop): Promise<string> {
  await job.step('pack', () => shop.rows(`UPDATE orders SET status = 'packed'`));
  await job.sleep('pickup', 10);
  await job.step('ship', () => shop.send('ship'));
  return 'shipped';
}

async function sendInvoice(job: Job, shop: Shop): Promise<string> {
  await job.step('invoice', async () => {
    await shop.send('invoice');
    await shop.rows('UPDATE users SET invoiced = true');
  });
  return 'sent';
}

async function pay(job: Job, shop: Shop, credits: number): Promise<void> {
  if (credits > 0) await job.step('use credit', () => shop.rows('UPDATE users SET credits = 0'));
  else await job.step('charge', () => post(`${shop.api}/charge`));
  await job.step('receipt', () => shop.send('receipt'));
}

async function savePrices(job: Job, shop: Shop, ids: number[]): Promise<unknown> {
  const bodies = ids.map((id) => ({ do: 'price', id }));
  const prices = await job.callMany('price', shop.tasks, bodies);
  await job.step('save', async () => {
    for (const [index, id] of ids.entries())
      await shop.rows('UPDATE items SET price = $1 WHERE id = $2', prices[index], id);
  });
  return shop.value('SELECT json_agg(price ORDER BY id) FROM items');
}

const signUrls = (): Task[] => [1, 2].map((id) => ({ do: 'price', id, url: randomUUID() }));

export const HANDLERS: Readonly<Record<string, OrdinaryHandler>> = {
  // Status checks

  async shipIfPaid(job, shop) {
    if ((await shop.value('SELECT status FROM orders')) !== 'paid') return 'skipped';
    return packAndShip(job, shop);
  },
  async shipIfPaidFixed(job, shop) {
    const status = (await job.guard('status', { before: 'pack' }))
      ? await job.step('status', () => shop.value('SELECT status FROM orders'))
      : 'paid';
    return status === 'paid' ? packAndShip(job, shop) : 'skipped';
  },
  async invoiceOnce(job, shop) {
    return (await shop.value('SELECT invoiced FROM users')) ? 'skipped' : sendInvoice(job, shop);
  },
  async invoiceOnceFixed(job, shop) {
    const isSent =
      (await job.guard('check', { before: 'invoice' })) &&
      (await job.step('check', () => shop.value('SELECT invoiced FROM users')));
    return isSent ? 'skipped' : sendInvoice(job, shop);
  },
  async dripUntilUnsubscribed(job, shop) {
    for (const day of [1, 2, 3]) {
      if (!(await shop.value('SELECT subscribed FROM users'))) return;
      await job.step(`mail ${day}`, () => post(`${shop.api}/newsletter`));
      await job.sleep(`wait ${day}`, 10);
    }
  },
  async dripUntilUnsubscribedFixed(job, shop) {
    for (const day of [1, 2, 3]) {
      if (!(await shop.value('SELECT subscribed FROM users'))) return job.ack();
      await job.step(`mail ${day}`, () => post(`${shop.api}/newsletter`));
      await job.sleep(`wait ${day}`, 10);
    }
    return undefined;
  },
  async payWithCredit(job, shop) {
    await pay(job, shop, await shop.value<number>('SELECT credits FROM users'));
  },
  async payWithCreditFixed(job, shop) {
    const read = (): Promise<number> => shop.value<number>('SELECT credits FROM users');
    const isNew = await job.guard('credits', { before: 'use credit' });
    await pay(job, shop, isNew ? await job.step('credits', read) : 1);
  },
  async askForReview(job, shop) {
    await job.sleep('wait', 10);
    if ((await shop.value('SELECT status FROM orders')) !== 'paid') return;
    await job.step('ask', () => shop.send('review'));
  },

  // Polling

  async pollBetweenSleeps(job, shop) {
    for (let count = 0; !(await isExported(shop)); count++) await job.sleep(`wait ${count}`, 10);
    await job.step('notify', () => shop.send('ready'));
  },
  async pollAndReturn(job, shop) {
    for (let count = 0; count < 10; count++) {
      if (await isExported(shop)) return 'done';
      await job.sleep(`wait ${count}`, 10);
    }
    return 'late';
  },
  async pollInSteps(job, shop) {
    let count = 0;
    while (!(await job.step(`poll ${count}`, () => isExported(shop))))
      await job.sleep(`wait ${count++}`, 10);
    return count;
  },
  async pollByRetrying(job, shop) {
    await job.step('poll', async () => {
      if (!(await isExported(shop))) throw new Error('The export is not ready');
    });
    await job.step('notify', () => shop.send('ready'));
  },

  // Times and dates

  async remindWhenDue(job, shop) {
    const leftMs = job.body.dueAt - Date.now();
    if (leftMs > 0) await job.sleep('until due', leftMs);
    await job.step('remind', () => shop.send('reminder'));
  },
  async sleepUntilDue(job, shop) {
    await job.step('confirm', () => shop.send('confirmation'));
    await job.sleep('until due', Math.max(0, job.body.dueAt - Date.now()));
    await job.step('remind', () => shop.send('reminder'));
  },
  async nameStepByRequestId(job, shop) {
    await job.step(`charge ${randomUUID()}`, () => post(`${shop.api}/charge`));
  },
  async nameStepByRequestIdFixed(job, shop) {
    const id = await job.step('request ID', () => randomUUID());
    await job.step(`charge ${id}`, () => post(`${shop.api}/charge`));
  },
  async refuseLateReturn(job, shop) {
    const load = (): Promise<Date> => shop.value<Date>('SELECT placed_at FROM orders');
    if ((await job.step('load', load)) < new Date()) return 'too late';
    await job.step('refund', () => shop.send('refund'));
    return 'refunded';
  },
  async computeDueDate(job, shop) {
    const [order] = await job.step('load', () =>
      shop.rows<{ placed_at: Date }>('SELECT * FROM orders'),
    );
    const due = new Date(Number(order?.placed_at) + 30 * DAY_MS).toISOString().slice(0, 10);
    await job.step('invoice', () => shop.send(`due ${due}`));
  },
  async readDateFromChild(job, shop) {
    const renewal = await job.call('renew', shop.tasks, { do: 'renew', id: 1 });
    return (renewal as { until: Date }).until.getUTCFullYear();
  },

  // Money and other values

  async doubleTheTotal(job, shop) {
    const total = await job.step('total', () => shop.value<string>('SELECT total FROM orders'));
    await job.step('charge', () => shop.send(`charge ${Number(total) * 2}`));
  },
  async countBySeller(job, shop) {
    const counts = await job.step('count', async () => {
      const sql = 'SELECT seller, count(*)::int FROM items GROUP BY seller';
      const rows = await shop.rows<{ seller: number; count: number }>(sql);
      return new Map(rows.map(({ seller, count }) => [seller, count]));
    });
    return counts.get(1) ?? 0;
  },
  async mailEachSellerOnce(job, shop) {
    const sellers = await job.step('sellers', async () => {
      const rows = await shop.rows<{ seller: number }>('SELECT seller FROM items');
      return new Set(rows.map(({ seller }) => seller));
    });
    for (const seller of [0, 1, 2])
      if (sellers.has(seller)) await job.step(`mail ${seller}`, () => shop.send(`mail ${seller}`));
  },
  async uploadRenderedFile(job, shop) {
    const file = await job.step('render', () => Buffer.from('%PDF'));
    await job.step('upload', () => shop.send(`upload ${file.toString('hex')}`));
  },
  async returnQueryResult(job, shop) {
    await job.step('save', () => shop.db.query(`INSERT INTO effects (effect) VALUES ('save')`));
    await job.step('notify', () => shop.send('saved'));
  },

  // Queries and fan-outs

  async priceAllItems(job, shop) {
    return savePrices(job, shop, await listIds(shop));
  },
  async priceUnsyncedItems(job, shop) {
    return savePrices(job, shop, await listIds(shop, 'WHERE NOT synced ORDER BY id'));
  },
  async priceUnsyncedItemsFixed(job, shop) {
    const ids = (await job.guard('list', { before: 'price' }))
      ? await job.step('list', () => listIds(shop, 'WHERE NOT synced ORDER BY id'))
      : await listIds(shop);
    return savePrices(job, shop, ids);
  },
  async fanOutSignedUrls(job, shop) {
    return job.callMany('price', shop.tasks, signUrls());
  },
  async fanOutSignedUrlsFixed(job, shop) {
    return job.callMany('price', shop.tasks, signUrls(), { identity: (body) => (body as Task).id });
  },
  async syncEachItem(job, shop) {
    for (const id of await listIds(shop, 'ORDER BY id'))
      await job.step(`sync ${id}`, () => syncItem(shop, id));
  },
  async syncUnsortedItems(job, shop) {
    for (const id of await listIds(shop)) await job.step(`sync ${id}`, () => syncItem(shop, id));
  },
  async syncUnsortedItemsFixed(job, shop) {
    const ids = (await job.guard('list', { before: 'sync 1' }))
      ? await job.step('list', () => listIds(shop))
      : await listIds(shop, 'ORDER BY id');
    for (const id of ids) await job.step(`sync ${id}`, () => syncItem(shop, id));
  },
  async syncInPages(job, shop) {
    for (let after = 0; ;) {
      const clauses = `WHERE id > ${after} ORDER BY id LIMIT 3`;
      const ids = await job.step(`page ${after}`, () => listIds(shop, clauses));
      if (ids.length === 0) return after;
      await job.step(`sync ${after}`, () => shop.send(`sync ${ids.join(' ')}`));
      after = Math.max(...ids);
    }
  },
  async loadInParallel(job, shop) {
    const [status, credits] = await Promise.all([
      job.step('order', () => shop.value<string>('SELECT status FROM orders')),
      job.step('user', () => shop.value<number>('SELECT credits FROM users')),
    ]);
    await job.step('report', () => shop.send(`${status} ${credits}`));
  },
  async callChildPerItem(job, shop) {
    let sum = 0;
    for (const id of await listIds(shop, 'WHERE id < 3 ORDER BY id'))
      sum += Number(await job.call(`price ${id}`, shop.tasks, { do: 'price', id }));
    return sum;
  },
  async reportFailedChildren(job, shop) {
    const bodies = (await listIds(shop)).map((id) => ({ do: 'ship', id }));
    const outcomes = await job.callMany('ship', shop.tasks, bodies, { settle: true });
    const failed = bodies.filter((_, index) => outcomes[index]?.status === 'rejected');
    await job.step('report', () => shop.send(`failed ${failed.map(({ id }) => id).join(' ')}`));
  },

  // Cleanup and compensation

  async unlockInFinally(job, shop) {
    await job.step('lock', () => shop.send('lock'));
    try {
      await job.sleep('wait', 10);
      return await job.step('convert', () => getRate(shop));
    } finally {
      await job.step('unlock', () => shop.send('unlock'));
    }
  },
  async unlockAfterRequest(job, shop) {
    await job.step('lock', () => shop.send('lock'));
    try {
      const rate = await getRate(shop);
      await job.step('convert', () => shop.send(`convert ${rate}`));
    } finally {
      await job.step('unlock', () => shop.send('unlock'));
    }
  },
  async unlockAfterRequestFixed(job, shop) {
    await job.step('lock', () => shop.send('lock'));
    try {
      const rate = await job.step('rate', () => getRate(shop));
      await job.step('convert', () => shop.send(`convert ${rate}`));
    } finally {
      await job.step('unlock', () => shop.send('unlock'));
    }
  },
  async refundFailedStep(job, shop) {
    const charge = await job.step('charge', () => post(`${shop.api}/charge`));
    try {
      await job.step('ship', () => post(`${shop.api}/carrier`));
    } catch (error) {
      await job.step('refund', () => shop.send(`refund ${charge.id}`));
      throw error;
    }
  },
  async refundFailedChild(job, shop) {
    await job.step('charge', () => post(`${shop.api}/charge`));
    try {
      return await job.call('ship', shop.tasks, { do: 'ship', id: 2 });
    } catch (error) {
      if (!(error instanceof JobFailed)) throw error;
      await job.step('refund', () => shop.send('refund'));
      return 'refunded';
    }
  },
  async fallBackToPostOffice(job, shop) {
    try {
      return await job.step('carrier', () => post(`${shop.api}/carrier`));
    } catch (error) {
      if ((error as { code?: string }).code !== 'unavailable') throw error;
      return job.step('post office', () => post(`${shop.api}/letter`));
    }
  },
  async commitInStep(job, shop) {
    await job.step('reserve', async () => {
      const client = await shop.db.connect();
      await client.query(`BEGIN; INSERT INTO effects (effect) VALUES ('reserve'); COMMIT`);
      client.release();
    });
    await job.step('charge', () => post(`${shop.api}/charge`));
  },

  // HTTP

  async ignoreResponse(job, shop) {
    await job.step('charge', () => fetch(`${shop.api}/charge`, { method: 'POST' }));
    await job.step('receipt', () => shop.send('receipt'));
  },
  async checkResponse(job, shop) {
    const charge = (): Promise<unknown> => fetch(`${shop.api}/charge`, { method: 'POST' });
    const response = (await job.step('charge', charge)) as Response;
    try {
      if (!response.ok) throw new Error('The card was declined');
    } catch {
      return job.step('cancel', () => shop.send('cancel'));
    }
    return job.step('receipt', () => shop.send('receipt'));
  },
  async checkResponseFixed(job, shop) {
    await job.step('charge', () => post(`${shop.api}/charge`));
    await job.step('receipt', () => shop.send('receipt'));
  },
  async transferWithTimeout(job, shop) {
    const transfer = await job.step(
      'transfer',
      ({ idempotencyKey, signal }) => {
        const headers = { 'Idempotency-Key': idempotencyKey };
        return request<{ id: string }>(`${shop.api}/transfer`, { method: 'POST', headers, signal });
      },
      { timeoutMs: 30_000 },
    );
    return transfer.id;
  },

  // Signals

  async escalateWithoutApproval(job, shop) {
    await job.step('ask', () => shop.send('ask'));
    if ((await job.waitForSignal('approved', { timeoutMs: 10 })) !== undefined) return;
    await job.step('escalate', () => shop.send('escalate'));
  },
  async raceApprovalAndDeadline(job, shop) {
    const first = await Promise.race([
      job.waitForSignal('approved'),
      job.sleep('deadline', DAY_MS),
    ]);
    await job.step('publish', () => shop.send(`approved by ${String(first)}`));
  },

  // Code that the SDK cannot see

  async mailOutsideStep(job, shop) {
    await shop.send('welcome');
    await job.sleep('wait', 10);
  },
  async numberInvoiceOutsideStep(job, shop) {
    const number = await shop.value<string>(`SELECT nextval('invoice_numbers')`);
    await job.step('create', () => shop.send(`create ${number}`));
    await job.step('mail', () => shop.send(`mail ${number}`));
  },
  async assignInsideStep(job, shop) {
    let status = 'unknown';
    await job.step('load', async () => {
      status = await shop.value<string>('SELECT status FROM orders');
    });
    await job.step('report', () => shop.send(status));
  },
  async syncByPosition(job, shop) {
    for (const [index, id] of (await listIds(shop, 'WHERE NOT synced ORDER BY id')).entries())
      await job.step(`sync ${index}`, () => syncItem(shop, id));
  },
  async commitAroundSteps(job, shop) {
    const client = await shop.db.connect();
    await client.query('BEGIN');
    await job.step('reserve', async () => {
      await client.query(`INSERT INTO effects (effect) VALUES ('reserve')`);
    });
    await job.step('charge', () => post(`${shop.api}/charge`));
    await client.query('COMMIT');
    client.release();
  },
  async claimAndSleep(job, shop) {
    const claim = 'UPDATE users SET invoiced = true WHERE NOT invoiced RETURNING true';
    if (!(await shop.value(claim))) return;
    await job.sleep('batch window', 10);
    await job.step('invoice', () => shop.send('invoice'));
  },
};
