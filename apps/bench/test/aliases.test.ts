import { resolve } from 'node:path';
import { expect, it } from '@jest/globals';
import { createProgram, expandAlias } from '../src/program.ts';

/** Parses a command line into its command and options without running it. */
function parse(line: string) {
  const [name, ...args] = expandAlias(line.split(' '));
  const command = createProgram().commands.find((each) => each.name() === name);
  expect(command?.exitOverride().parseOptions(args)).toEqual({ operands: [], unknown: [] });
  return { name, ...command?.opts() };
}

it.each([
  ['compare --peers nats etcd,redis', { peers: ['nats', 'etcd', 'redis'] }],
  [
    'latency --percents=20 --connections 8 --spacing constant --body-bytes 9',
    { name: 'put', rate: [{ value: 20, isPercent: true }] },
  ],
  ['disk --seconds 1', { name: 'put', disk: true, seconds: 1 }],
  ['raft --entry-bytes 64 --window 9 --nodes 5', { name: 'put', raft: [64], seconds: 10 }],
  ['pipeline --windows 1,5 --messages orders', { name: 'sdk', pipeline: [1, 5] }],
  ['delayed --messages 9 --delay-seconds 2', { name: 'sdk', delayed: 9, seconds: 20 }],
  ['keys --keys 5,9 --message-bytes 9', { name: 'sdk', keys: [0, 5, 9], messageBytes: 9 }],
  ['backlog --messages 10000000 --connections 2', { name: 'growth', backlog: 1e7 }],
  ['backlog --keys unique --nodes 3', { name: 'growth', keys: 'unique', nodes: [3] }],
  ['drain --messages 9 --consumers 1,2', { name: 'growth', drain: 9, nodes: [3] }],
  ['start --nodes 1,3 --runs 2', { name: 'idle', start: [1, 3], nodes: 3 }],
  ['failover', { name: 'torture', fault: ['kill'], load: ['ordered'], rounds: 20, rate: 800 }],
  ['failover --fault stop --producers 2 --calm-seconds 1', { fault: ['stop'], calmSeconds: 1 }],
  ['rolling --rounds 2 --rate 9', { fault: ['rolling'], load: ['popped'], rounds: 2 }],
  ['takeover --every-seconds 2 --patience-seconds 9', { calmSeconds: 2, callSeconds: 9 }],
  ['storm --kills 3 --seconds 9', { rounds: 3, timeoutSeconds: 9, seconds: 0, verify: true }],
  ['storm --from old', { messages: 1e6, from: resolve('old') }],
  ['members --connections 2 --missed-messages 9', { publishers: 2, poppers: 2, backlog: 50_000 }],
  ['backup --messages 9 --connections 2 --load-seconds 1', { backlog: 9, steadySeconds: 1 }],
  ['soak --minutes 1 --sample-seconds 2 --poppers 3', { fault: ['soak'], minutes: 1 }],
  ['recovery --messages 5,9', { fault: ['kill-all'], stored: [5, 9] }],
])('bench %s', (line, options) => expect(parse(line)).toMatchObject(options));
