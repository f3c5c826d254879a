import { it } from '@jest/globals';
import { JobCalls } from './support/job-calls.ts';
import { TopicCalls } from './support/v1-topic-calls.ts';
it('cost', async () => {
  await using t = await JobCalls.start();
  const out: string[] = [];
  const m = async (l: string) => {
    const run = async (step: number) => { const c = process.cpuUsage(); let r: any;
      for (let i = 0; i < 100; i++) { t.node.group.nowMs += step; r = await t.get('problems?topic=t1'); }
      const u = process.cpuUsage(c); return (u.user + u.system) / 1e5; };
    await run(31_000); await run(0);
    out.push(`${l}: with check ${(await run(31_000)).toFixed(2)} ms, cached ${(await run(0)).toFixed(2)} ms, total ${(await t.get('problems'))['total']}`);
  };
  const each = async (f: (n: string) => Promise<unknown>) => { for (let i = 0; i < 1000; i++) await f('t' + i); };
  await each((n) => t.send('PUT', 'topics/' + n, { backoff: { initialMs: 3e9, maxMs: 3e9 } }));
  await each((n) => t.send('POST', `topics/${n}/messages`, { body: 1, delayMs: 3e9 }));
  await m('healthy');
  await each((n) => t.send('PUT', `schedules/${n}`, { topic: n, cron: '0 3 1 6 *' }));
  await m('healthy + 1000 schedules');
  await each(async (n) => { await t.send('POST', `topics/${n}/messages`, { messages: [1,2,3,4,5].map((body) => ({ body })) });
    const { messages } = await new TopicCalls(t.node, n).receive({ max: 4 });
    await t.send('POST', `topics/${n}/nack`, { tokens: messages.map((x) => x.token), reason: 'down' }); });
  await m('all failing');
  process.stderr.write(out.join('\n') + '\n');
});
