/** What can be told without booting a machine; `scripts/systemd/main.mjs` boots three. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';

const read = (file: string): string => readFileSync(new URL(`../${file}`, import.meta.url), 'utf8');

const page = read('docs/SYSTEMD.md');
const unit = read('deploy/systemd/rrmq.service');
const credentials = read('deploy/systemd/rrmq-credentials.service');

const all = (pattern: RegExp, text: string): string[] =>
  [...text.matchAll(pattern)].map(([, found = '']) => found);

describe('the units of systemd and their page', () => {
  it('three nodes take at most ten commands', () => {
    const [section = ''] = all(/^## Start three nodes$([^]*?)^## /gm, page);
    const lines = all(/^```sh\n([^]*?)\n```/gm, section).flatMap((block) => block.split('\n'));
    const commands = lines.filter((line) => !line.startsWith('#'));
    expect(commands.length).toBeGreaterThan(0);
    expect(commands.length).toBeLessThanOrEqual(10);
  });

  it('each variable is a setting of the node', () => {
    const settings = all(/\b(RRMQ_[A-Z_]+)/g, read('apps/node/README.md'));
    const used = all(/\b(RRMQ_[A-Z_]+)=/g, unit + page);
    expect(used.filter((name) => !settings.includes(name))).toEqual([]);
  });

  it('the files that the node is told of are the credentials that are loaded', () => {
    const loaded = all(/^LoadCredential=(.*)$/gm, credentials);
    expect(all(/RRMQ_\w+=(?:%t|\/run)\/rrmq\/(\S+)/g, unit + page)).toEqual(loaded);
  });

  it('the node gets its flags for V8', () => {
    const { v8Flags } = JSON.parse(read('apps/node/package.json')) as { v8Flags: string[] };
    expect(unit).toContain(`exec node ${v8Flags.join(' ')} `);
  });
});
