import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { repository, run } from './support/commands.ts';

const read = (file: string): string => readFileSync(join(repository, file), 'utf8');
const all = (pattern: RegExp, text: string): string[] =>
  Array.from(text.matchAll(pattern), ([, found = '']) => found);

// Static checks that do not need root. `node scripts/test-deploy.mjs` runs the files themselves.
describe('the Docker and Kubernetes files', () => {
  it('set only environment variables that the programs support', async () => {
    const programs = ['apps/node/bin/rrmq-node.js', 'apps/cli/bin/rrmq.js'];
    const helps = await Promise.all(
      programs.map(async (file) => run([process.execPath, file, '--help'])),
    );
    const known = all(/(RRMQ_\w+)/g, helps.join(' '));
    const set = ['Dockerfile', 'compose.yaml', 'kubernetes/stateful-set.yaml'].flatMap((file) =>
      all(/^[^#\n]*(RRMQ_\w+)/gm, read(`deploy/${file}`)),
    );
    expect(set.length).toBeGreaterThan(0);
    expect(set.filter((name) => !known.includes(name))).toEqual([]);
  });

  it('start the node with the V8 flags that the compile cache was built for', () => {
    const { v8Flags } = JSON.parse(read('apps/node/package.json')) as { v8Flags: string[] };
    const [entrypoint = ''] = all(/^ENTRYPOINT (.*)$/gm, read('deploy/Dockerfile'));
    expect((JSON.parse(entrypoint) as string[]).slice(1, -1)).toEqual(v8Flags);
  });

  it("include all of the build's dependencies in the build context", () => {
    const turbo = JSON.parse(read('turbo.json')) as { globalDependencies: string[] };
    const given = all(/^!(.*)$/gm, read('.dockerignore'));
    const isGiven = (file: string): boolean =>
      given.some((each) => `${file}/`.startsWith(`${each}/`));
    expect(turbo.globalDependencies.filter((file) => !isGiven(file))).toEqual([]);
  });

  it('publish ports on 127.0.0.1 only', () => {
    const published = all(/'([^']*:\d+)'/g, read('deploy/compose.yaml'));
    expect(published.map((port) => port.split(':')[0])).toEqual(Array(3).fill('127.0.0.1'));
  });
});

it.each(['Dockerfile', 'compose.yaml', 'kubernetes/stateful-set.yaml', 'systemd/rrmq.service'])(
  '%s keeps the defaults for tokens, the election timeout and daily backups',
  (file) => {
    expect(read(`deploy/${file}`)).not.toMatch(/REQUIRE_TOKENS|ELECTION_TIMEOUT|BACKUP_KEEP_DAYS/);
  },
);
