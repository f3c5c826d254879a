/**
 * Checks the list of metrics in docs/operate/monitoring.md against `/metrics`. With `RRMQ_UPDATE=1`,
 * as in `pnpm docs:api`, the test rewrites that list.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, it } from '@jest/globals';
import { type PeerGauges, logIndex, nodeId } from '@rrmq/raft';
import { type Family, parseExposition } from './support/exposition.ts';
import { startNode } from './support/node-under-test.ts';

const PAGE = new URL('../../../docs/operate/monitoring.md', import.meta.url);

const SECTION = /(?<=generates the section "metrics".*-->\n\n)[^]*?(?=\n<!-- End)/;

const HEADER = '| Metric | Type | Description |\n| --- | --- | --- |\n';

/** Labels for which a node always reports every possible value. */
const ENUMERATED_LABELS = new Set(['state', 'cause', 'outcome', 'reason']);

const peer: PeerGauges = {
  id: nodeId(2),
  state: 'replicate',
  match: logIndex(1),
  lagEntries: 0,
  lagMs: 0,
  inflightAppends: 0,
  inflightBytes: 0,
  connected: true,
  queuedBytes: 0,
  live: true,
  room: true,
  reached: { index: logIndex(1), hash: 1 },
};

/** Scrapes a node on which every metric has a sample, because only samples show the labels. */
async function scrapeEverything(): Promise<[string, Family][]> {
  const certificates = () => [{ validFromMs: 0, validToMs: 1000 }];
  const backups = () => ({ intervalMs: 1, expectedSinceMs: 0, savedAtMs: 1, failure: undefined });
  const info = { version: 'test', clusterId: 'c', clusterEpoch: 1, certificates, backups };
  await using node = await startNode({}, { node: info });
  const differingClocks = [{ id: peer.id, aheadMs: 10_000 }];
  node.group.gaugeOverrides = { peers: [peer], differingClocks, freeBytes: 1 };
  await node.call('PUT', '/topic', { topic: 'orders' });
  await node.call('PUT', '/topic', { topic: 'emails' });
  await node.call('PUT', '/v1/topics/emails', { rate: { limit: 1, periodMs: 1000 } });
  await node.call('PUT', '/v1/topics/emails/subscriptions/orders', {});
  await node.call('PUT', '/message', { topic: 'orders', message: 'm' });
  await node.call('POST', '/v1/topics/orders/receive', { waitMs: 0 });
  await node.call('GET', '/message/emails');
  const families = parseExposition((await node.call('GET', '/metrics')).text);
  return [...families].filter(([name]) => name.startsWith('rrmq_'));
}

function formatRow([name, { type, help, samples }]: [string, Family]): string {
  const labels = new Set(samples.flatMap((sample) => Object.keys(sample.labels)));
  labels.delete('le');
  // Only the problems of topics have this label, and the node has a problem with its disk.
  if (name === 'rrmq_problems') labels.add('topic');
  const choices = [...labels]
    .filter((label) => ENUMERATED_LABELS.has(label))
    .map((label) => {
      const values = new Set(samples.map((sample) => `\`${sample.labels[label]}\``));
      return ` Values of \`${label}\`: ${[...values].join(', ')}.`;
    });
  const selector = labels.size === 0 ? '' : `{${[...labels].join(',')}}`;
  return `| \`${name}${selector}\` | ${type} | ${help}${choices.join('')} |\n`;
}

/** Strips the whitespace and table rules that the formatter changes. */
const bare = (text: string): string => text.replaceAll(/\s+|-{3,}/g, '');

it('the manual lists every metric with its labels and help text (run pnpm docs:api)', async () => {
  const families = await scrapeEverything();
  const withoutSamples = families.filter(([, { samples }]) => samples.length === 0);
  expect(withoutSamples.map(([name]) => name)).toEqual([]);

  const sorted = families.toSorted(([a], [b]) => (a < b ? -1 : 1));
  const table = HEADER + sorted.map((family) => formatRow(family)).join('');
  if (process.env['RRMQ_UPDATE'] === '1') {
    const page = readFileSync(PAGE, 'utf8').replace(SECTION, () => table);
    writeFileSync(PAGE, page);
  }
  const [section = ''] = SECTION.exec(readFileSync(PAGE, 'utf8')) ?? [];
  expect(bare(section)).toBe(bare(table));
});
