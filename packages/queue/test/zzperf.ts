import { defaultKeySettings } from '@rrmq/queue/internal';
import { Life } from './support/life.ts';
import { openMachineTarget } from './support/machine-target.ts';
import { Script } from './support/script.ts';
for (const [N, mode] of [
  [10000, 'ack'],
  [10000, 'ack'],
  [100000, 'ack'],
  [20000, 'key'],
  [20000, 'cancel'],
  [20000, 'redrive'],
] as const) {
  const life = await Life.begin({});
  const t = new Script(life.target);
  const stats = {};
  let n = 0;
  const timed = async (name, f) => {
    const a = process.cpuUsage();
    const r = f();
    const u = process.cpuUsage(a);
    const ms = (u.user + u.system) / 1000;
    const s = (stats[name] ??= []);
    s.push(ms);
    if (++n % (mode === 'key' ? 500 : 20) === 0) await life.meet('flush');
    return r;
  };
  t.run({ kind: 'raise-version', version: 26 });
  t.create(
    't',
    mode === 'key'
      ? { keys: { ...defaultKeySettings, holdWhileWaiting: true, concurrency: 20 } }
      : {},
  );
  t.create('u');
  t.publish({ text: 'job', key: 'k' });
  t.receive();
  const to = mode === 'key' ? 't' : 'u';
  t.record('job', [
    {
      kind: 'calls',
      name: 'all',
      children: { topic: to, total: N, settle: false, largestBytes: 0 },
    },
  ]);
  for (let from = 0; from < N; from += 1000)
    await timed('add', () =>
      t.run({
        kind: 'add-children',
        topic: 't',
        token: t.delivery('job').token,
        step: 'all',
        to,
        from,
        messages: Array.from({ length: 1000 }, (_, i) => ({
          contentType: '',
          body: String(from + i),
          ...(mode === 'key' && { key: 'k' }),
        })),
      }),
    );
  t.record('job', [], { suspend: true });
  const drain = async (action) => {
    for (;;) {
      const r = await timed('receive', () =>
        t.run({
          kind: 'receive',
          topic: to,
          max: 1000,
          settle: [],
          secret: Buffer.from('the secret is 16'),
        }),
      );
      const d = r.deliveries;
      if (!d.length || d[0].message.body.toString() === 'job') break;
      await timed(action, () =>
        t.run({
          kind: 'settle',
          topic: to,
          settle: d.map((x) => ({
            action,
            token: x.token,
            ...(action === 'ack' && { result: Buffer.from('12') }),
          })),
        }),
      );
    }
  };
  const adv = async (name) => {
    while ((t.nextDue() ?? Infinity) <= t.at) await timed(name, () => t.advance());
  };
  if (mode === 'cancel') {
    await timed('cancel', () =>
      t.run({ kind: 'remove', topic: 't', topicNumber: 1, sequences: [1], state: 'all' }),
    );
    await adv('cancel');
  } else {
    if (mode === 'redrive') {
      await drain('reject');
      t.receive();
      t.reject('job');
      t.run({ kind: 'redrive', topic: 't' });
      await adv('redrive');
    }
    await drain('ack');
    if (mode !== 'key') t.receive();
    for (let i = 0; i < N; i += 1000)
      await timed('list', () => {
        const f = t.flows;
        for (let j = i; j < i + 1000; j++) f.child(1, 1, j);
      });
    if (mode !== 'key') {
      await timed('delete', () => t.ack('job'));
      await adv('delete');
    }
  }
  console.log(
    N,
    mode,
    Object.entries(stats)
      .map(
        ([k, s]) =>
          `${k}: ${((s.reduce((a, b) => a + b) / N) * 1000).toFixed(1)}us n=${s.length} med=${s.toSorted((a, b) => a - b)[s.length >> 1].toFixed(0)}ms`,
      )
      .join(' | '),
  );
}
