import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from '@jest/globals';

const SCRIPT = fileURLToPath(new URL('../scripts/affected-tests.mjs', import.meta.url));
const SMOKE = 'apps/node/test/e2e/retries.test.ts';

it.each([
  [
    'packages/raft/src/index.ts',
    ['apps/simulator/test/', 'packages/outbox/test/'],
    'packages/contract/test/',
  ],
  ['apps/node/src/compose.ts', ['packages/client/test/', 'test/'], 'packages/queue/test/'],
  [
    'packages/queue/test/model.test.ts',
    ['packages/queue/test/model.test.ts'],
    'packages/queue/test/',
  ],
  [
    'packages/python/src/rrmq/_sync.py',
    ['packages/client/test/e2e/handler-rules.test.ts'],
    'apps/node/test/',
  ],
  [
    'apps/cli/src/program.ts',
    ['apps/cli/test/', 'apps/node/test/e2e/backup.test.ts', 'test/generated-docs.test.ts', SMOKE],
    'apps/node/test/',
  ],
  [
    'apps/dashboard/package.json',
    ['apps/dashboard/test/', 'apps/node/test/e2e/dashboard-jobs.test.ts', SMOKE],
    'apps/node/test/',
  ],
  ['apps/bench/src/main.ts', ['apps/bench/test/', SMOKE], 'apps/cli/test/'],
  ['apps/simulator/src/main.ts', ['apps/simulator/test/', SMOKE], 'packages/client/test/'],
  ['pnpm-lock.yaml', ['packages/raft/test/', 'packages/contract/test/'], 'packages/python/test/'],
  ['test/deleted.test.ts', ['test/repository.test.ts'], 'test/deleted.test.ts'],
])('a change to %s selects %j, but not %s', (file, affected, unaffected) => {
  const selected = execFileSync(process.execPath, [SCRIPT, file], { encoding: 'utf8' }).split('\n');
  expect(selected).toEqual(expect.arrayContaining(affected));
  expect(selected).not.toContain(unaffected);
});
