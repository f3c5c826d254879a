// A small shop: orders, mails, reminders and a nightly report. README.md says how to run it.
import { setTimeout } from 'node:timers/promises';
import { Reject, connect } from '@rrmq/client';

/** @typedef {{ customer: string, item: string, euros: number }} Order */
/** @template Body @typedef {import('@rrmq/client').Topic<Body>} Topic */

const DAY_MS = 86_400_000;
const localNodes = 'http://127.0.0.1:7001,http://127.0.0.1:7002,http://127.0.0.1:7003';
const client = connect(process.env['RRMQ_URL'] || localNodes);

/** @type {Topic<Order>} */
const orders = client.topic('shop.orders');
/** @type {Topic<Order>} */
const mails = client.topic('shop.mails');
/** @type {Topic<{ customer: string, text: string }>} */
const reminders = client.topic('shop.reminders');
/** @type {Topic<string>} */
const reports = client.topic('shop.reports');

// 1. Set up. All of this may be repeated at each start.

const ifNotExists = { ifNotExists: true };
await client.topics.create(
  orders.name,
  {
    maxFailures: 3,
    backoff: { initialMs: 200 },
    // Each customer is a key: one order at a time, in order, five a second. The wholesaler gets more.
    keys: {
      rate: { limit: 5, periodMs: 1000 },
      exceptions: { acme: { concurrency: 3, rate: null } },
    },
  },
  ifNotExists,
);
// The mail provider takes 600 mails a minute; the others wait.
await client.topics.create(mails.name, { rate: { limit: 600, periodMs: 60_000 } }, ifNotExists);
await client.topics.create(reminders.name, {}, ifNotExists);
await client.topics.create(reports.name, {}, ifNotExists);

// An order from the web shop is copied to the mails, in the same write as the order itself.
await client.topics.subscribe(mails.name, orders.name, { filter: { via: 'web' } });

await client.schedules.put('shop.nightly-report', {
  topic: reports.name,
  cron: '30 2 * * *',
  timeZone: 'Europe/Berlin',
  message: { body: 'sales' },
});

// 2. Handle messages. In a real shop each consumer is a service of its own.

const sales = { orders: 0, euros: 0 };

const consumers = [
  orders.consume(
    ({ body: { customer, item, euros }, failures }) => {
      // A stand-in for the bank. An error is tried again; a `Reject` is a dead letter at once.
      if (item === 'kettle' && failures === 0) throw new Error('the bank does not answer');
      if (euros > 1000) {
        console.log(`order: the card of ${customer} was declined`);
        throw new Reject('the card was declined');
      }
      sales.orders += 1;
      sales.euros += euros;
      console.log(`order: ${customer} paid for ${item}`);
    },
    {
      concurrency: 10,
      onError: (error, { body }) => console.log(`order: ${body.customer} failed: ${String(error)}`),
    },
  ),
  mails.consume(({ body }) =>
    console.log(`mail: ${body.customer}, we got your ${body.item} order`),
  ),
  reminders.consume(({ body }) => console.log(`reminder: ${body.customer}, ${body.text}`)),
  reports.consume(() => console.log(`report: ${sales.orders} orders, ${sales.euros} euros`)),
];

// 3. A day in the shop.

/** @param {Order} order @param {'web' | 'wholesale'} via */
const place = (order, via) => orders.publish(order, { key: order.customer, attributes: { via } });

/** @param {string} customer */
const remindTomorrow = (customer) =>
  reminders.publish({ customer, text: 'your cart is waiting' }, { delayMs: DAY_MS });

// Two customers fill their carts and leave.
const forAda = await remindTomorrow('ada');
const forGrace = await remindTomorrow('grace');

// Ada comes back and orders, so she needs no reminder. Her tea waits until the kettle is paid.
await place({ customer: 'ada', item: 'kettle', euros: 40 }, 'web');
await place({ customer: 'ada', item: 'tea', euros: 5 }, 'web');
await reminders.cancel(forAda.id);

// Other customers do not wait for Ada.
await place({ customer: 'alan', item: 'piano', euros: 4000 }, 'web');
for (const item of ['cups', 'plates', 'spoons']) {
  await place({ customer: 'acme', item, euros: 100 }, 'wholesale');
}

// What Grace wants is nearly sold out: she gets other words, and gets them today.
const hurry = { customer: 'grace', text: 'only one lamp is left' };
await reminders.change(forGrace.id, { body: hurry, delayMs: 0 });

// 4. Close the shop. The report would come at 2:30; here it is asked for at once.

/** @param {{ name: string }} topic */
async function untilEmpty({ name }) {
  for (;;) {
    const { ready, leased, delayed } = (await client.topics.get(name)).stats;
    // Reminders for another day may stay.
    if (ready + leased + (name === reminders.name ? 0 : delayed) === 0) return;
    await setTimeout(50);
  }
}

await Promise.all([orders, mails, reminders].map(untilEmpty));
await client.schedules.run('shop.nightly-report');
await untilEmpty(reports);
await Promise.all(consumers.map((consumer) => consumer.stop()));
await client.close();
