/** The JavaScript application of `upgrade-rehearsal.test.ts`. Its Python twin is `upgrade_app.py`. */
import { appendFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Delivery } from '@rrmq/client';
import type { Sdk } from '../../support/load.ts';
import type { AppSetup, Body, Entry, Wait } from '../../support/upgrade-ledger.ts';

const setup = JSON.parse(process.env['SETUP'] ?? '') as AppSetup;
const sdk = createRequire(`${setup.release}/`)('./packages/client/dist/index.cjs') as Sdk;
const client = sdk.connect(setup.urls, { token: setup.token, timeoutMs: setup.timeoutMs });

const note = (entry: Entry): void => appendFileSync(setup.ledger, `${JSON.stringify(entry)}\n`);

async function work(label: string): Promise<string> {
  note({ kind: 'ran', label, by: setup.name });
  await sleep(setup.workMs);
  return `did ${label}`;
}

function waitFor(job: Delivery<Body>, wait: Wait): Promise<unknown> {
  const label = `${job.body.label}/${wait.name}`;
  switch (wait.kind) {
    case 'sleep':
      return job.sleep(wait.name, wait.ms).then(() => null);
    case 'signal':
      return job.waitForSignal(wait.name);
    case 'child':
      return job.call(wait.name, wait.topic, { label, waits: wait.waits }, { dedupId: label });
    case 'fan-out': {
      const toBody = (_: unknown, index: number) => ({ label: `${label}/${index}`, waits: [] });
      return job.callMany(wait.name, wait.topic, Array.from({ length: wait.count }, toBody));
    }
  }
}

async function handle(job: Delivery<Body>): Promise<unknown> {
  const { label, waits } = job.body;
  if (waits.length === 0) return work(label);
  const results: unknown[] = [await job.step('start', () => work(`${label}/start`))];
  for (const wait of waits) {
    results.push(await waitFor(job, wait));
    const name = `after-${wait.name}`;
    results.push(await job.step(name, () => work(`${label}/${name}`)));
  }
  return results;
}

async function consume(stopping: AbortSignal): Promise<void> {
  const options = { concurrency: setup.concurrency };
  const workers = setup.topics.map((topic) => client.topic<Body>(topic).consume(handle, options));
  await new Promise((resolve) => stopping.addEventListener('abort', resolve));
  await Promise.all(workers.map((worker) => worker.stop()));
}

/** Publishes orders, and approves each of them once `approvalLag` later ones have been published. */
async function produce(stopping: AbortSignal): Promise<void> {
  const { topic, waits, restMs, approvalLag } = setup.orders;
  const orders = client.topic<Body>(topic);
  const unapproved: { id: string; label: string }[] = [];
  const approveAllBut = async (count: number): Promise<void> => {
    for (const { id, label } of unapproved.splice(0, unapproved.length - count))
      await orders.signal(id, 'approval', `signal for ${label}/approval`);
  };
  for (let count = 0; !stopping.aborted; count++) {
    const body = { label: `${setup.name}-${count}`, waits };
    const { id } = await orders.publish(body);
    note({ kind: 'confirmed', topic, id, body, by: setup.name });
    unapproved.push({ id, label: body.label });
    await approveAllBut(approvalLag);
    await sleep(restMs);
  }
  await approveAllBut(0);
}

const stop = new AbortController();
process.on('SIGTERM', () => stop.abort());
await (setup.role === 'worker' ? consume : produce)(stop.signal);
await client.close();
