// Simulates a small shop with orders, emails, reminders and a nightly report. See README.md for how to run it.
import { setTimeout } from 'node:timers/promises';
import { Reject, connect, defineTopic } from '@rrmq/client';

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

// 1. Set up the topics and the schedule. These calls are safe to repeat on every start.

await client.topics.ensure([
  defineTopic(orders.name, {
    settings: {
      maxFailures: 3,
      backoff: { initialMs: 200 },
      // Each customer is a key, limited to one order at a time and five per second. The wholesaler has higher limits.
      keys: {
        rate: { limit: 5, periodMs: 1000 },
        exceptions: { acme: { concurrency: 3, rate: null } },
      },
    },
  }),
  // The email provider accepts 600 emails per minute, so any excess waits in the topic.
  defineTopic(mails.name, { settings: { rate: { limit: 600, periodMs: 60_000 } } }),
  reminders.name,
  reports.name,
]);

// Orders from the web shop are copied to the email topic, atomically with the publish.
await client.topics.subscribe(mails.name, orders.name, { filter: { via: 'web' } });

await client.schedules.put('shop.nightly-report', {
  topic: reports.name,
  cron: '30 2 * * *',
  timeZone: 'Europe/Berlin',
  message: { body: 'sales' },
});

// 2. Process messages. In a real shop, each consumer would be a separate service.

const sales = { orders: 0, euros: 0 };

const consumers = [
  orders.consume(
    ({ body: { customer, item, euros }, failures }) => {
      // This simulates the bank. An ordinary error is retried, and `Reject` dead-letters the order immediately.
      if (item === 'kettle' && failures === 0) throw new Error('the bank did not respond');
      if (euros > 1000) {
        console.log(`order: ${customer}'s card was declined`);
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

// 3. Simulate a day in the shop.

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

// Grace's item is nearly sold out, so change the text of her reminder and send it now.
const hurry = { customer: 'grace', text: 'only one lamp is left' };
await reminders.change(forGrace.id, { body: hurry, delayMs: 0 });

// 4. Close the shop. Trigger the report now instead of waiting until 2:30.

/** @param {{ name: string }} topic */
async function untilEmpty({ name }) {
  for (;;) {
    const { ready, leased, delayed } = (await client.topics.get(name)).stats;
    // Do not wait for reminders that are due on a later day.
    if (ready + leased + (name === reminders.name ? 0 : delayed) === 0) return;
    await setTimeout(50);
  }
}

await Promise.all([orders, mails, reminders].map(untilEmpty));
await client.schedules.run('shop.nightly-report');
await untilEmpty(reports);
await Promise.all(consumers.map((consumer) => consumer.stop()));
await client.close();
