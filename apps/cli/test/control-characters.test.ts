import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';

/** Blinking text, a bell, an 8-bit escape sequence and a change of direction. The CLI itself prints none of them. */
const CONTROLS = ['\u001b[5m', '\u0007', '\u009b', '\u202E'];
const TEXT = `x${CONTROLS.join('')}`;

const FLOW = { name: TEXT, key: TEXT, messages: [{ name: TEXT, topic: TEXT, body: TEXT }] };

/** The commands run in order. `%` stands for the text, `@` for a file, and `^` for the latest lease token. */
const SCRIPT: readonly (readonly [code: number, commands: string, input?: object])[] = [
  [
    0,
    'topic create % --retention 1h; topic create %2; topic set % --for-key % --key-concurrency 2',
  ],
  [
    0,
    'topic subscribe %2 %; topic subscriptions %; topic pause %; topic pause % --key %; topic show %; topic resume % --key %; topic resume %',
  ],
  [0, 'publish % % --key % --dedup-id % -a name=%; topic ls; topic show %; peek %; search % %'],
  [
    0,
    'change % 1-1 --priority 1; receive %; workers; progress % % -- ^; extend % -- ^; release % -- ^',
  ],
  [
    0,
    'receive %; nack % --reason % --delay 1ms -- ^; receive %; reject % --reason % -- ^; show % 1-1',
  ],
  [0, 'dead ls %; dead ls --all-topics; dead causes; dead reasons %; dead show % 1-1'],
  [0, 'search --all-topics %; dead purge --all-topics --dry-run; dead redrive --all-topics'],
  [0, 'signal % 1-1 % %; receive %; ack % --result % -- ^; wait % 1-1; show % 1-1; replay % 1-1'],
  [0, 'pop %; move start %2 --to %; move ls %2; work % --until-empty -- /bin/sh -c :'],
  [0, 'flow publish -', FLOW],
  [0, 'flow ls; flow show flow-2; flow show flow-2 %; flow cancel flow-2'],
  [0, 'schedule put % % % --every 1h; schedule ls; schedule show %; schedule pause %'],
  [0, 'schedule resume %; schedule run %; consume % -n 1; export; schedule delete %'],
  [0, 'apply -f - --dry-run', { topics: { [`${TEXT}3`]: {} } }],
  [0, 'token create % receive:%; token ls; status; cluster status; top'],
  [0, 'backup save @; backup verify @; peek % --export @2; publish % % --key %; cancel % --key %'],
  [3, 'dead cancel %; move cancel %; token rm %; tail %4; schedule show %; flow wait %'],
  [2, '%; peek --%; peek % --since %; forward % %; completion %; cluster remove %'],
  [0, 'topic unsubscribe %2 %; topic purge %2; topic delete %'],
];

describe.each([true, false])('the tables, prompts and errors (terminal: %s)', (isTerminal) => {
  let nodes: RealNodes;
  let folder: string;
  let token = '';

  beforeAll(async () => {
    nodes = await RealNodes.start();
    folder = await mkdtemp(join(tmpdir(), 'rrmq-controls-'));
  });

  afterAll(async () => {
    await nodes[Symbol.asyncDispose]();
    await rm(folder, { recursive: true });
  });

  it.each(
    SCRIPT.flatMap(([code, commands, input]) =>
      commands.split('; ').map((command) => ({ code, command, input })),
    ),
  )('of `rrmq $command` escape control characters', async ({ code, command, input }) => {
    const values: Record<string, string> = { '%': TEXT, '@': join(folder, TEXT), '^': token };
    const args = command
      .split(' ')
      .map((word) => word.replace(/[%@^]/, (mark) => values[mark] ?? ''));
    const asks = /^(?:dead redrive|topic (?:purge|delete)|(?:flow )?cancel)/.test(command);
    const ran = await nodes.run(
      ['-o', 'table', ...args, ...(asks && !isTerminal ? ['--yes'] : [])],
      {
        isTerminal,
        isStdinTerminal: isTerminal && input === undefined,
        stdin: [input === undefined ? (command === 'top' ? 'q' : 'y\n') : JSON.stringify(input)],
        size: { columns: 500, rows: 50 },
      },
    );
    if (args[0] === 'receive') token = /[\w-]{30,}/.exec(ran.out)?.[0] ?? '';
    expect(CONTROLS.filter((each) => (ran.out + ran.err).includes(each))).toEqual([]);
    expect(ran).toMatchObject({ code });
  });

  it('keep an error and its hint on one line each', async () => {
    const { err } = await nodes.run(['backup', 'verify', 'a\nnext: b'], { isTerminal });
    expect(err).toMatch(/^error: .*\nnext: .*\n$/);
  });
});
