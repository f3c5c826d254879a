import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { MUTANTS } from '../src/mutants.ts';

const program = join(import.meta.dirname, '../dist/main.js');

/** Mutants that are caught within a few seeds. The first 17 cover every area. `pnpm test:long mutants` runs the full set. */
const QUICK = [
  'forget-vote-on-restart',
  'truncate-on-stale-append',
  'commit-old-term-by-count',
  'pop-depends-on-the-node',
  'rule-changed-without-version',
  'no-joint-phase',
  'compaction-before-mark',
  'read-before-applied',
  'extend-keeps-old-deadline',
  'request-votes-before-sync',
  'match-of-earlier-leadership',
  'delayed-message-due-twice',
  'applied-index-apart-from-state',
  'repeated-ack-publishes',
  'step-starts-after-one-dependency',
  'late-ack-after-redelivery',
  'leases-end-by-local-clock',
  'snapshot-without-its-configuration',
  'old-half-not-counted',
  'snapshot-of-uncommitted-configuration',
  'forget-vote-on-step-down',
  'own-vote-before-sync',
  'vote-reply-before-sync',
  'snapshot-adopted-before-rename',
  'producers-not-flushed',
  'up-to-date-not-asked',
  'snapshot-in-force-before-its-record',
  'producers-not-in-snapshot',
  'term-not-adopted-durably',
  'snapshot-acknowledged-when-complete',
  'late-settlement-accepted',
  'answer-before-sync',
  'ack-append-before-sync',
  'snapshot-adopted-before-whole',
  'leases-not-put-off',
  'count-own-entries-before-sync',
  'snapshot-of-two-transfers',
  'keep-conflicting-entries',
  'commit-beyond-match',
  'write-not-awaited',
  'nack-unblocks-key',
  'heartbeat-commit-not-clamped',
  'rename-without-directory-sync',
  'old-half-not-asked',
  'dead-letter-counted-twice',
  'head-of-an-earlier-vote',
  'full-topic-drops-though-it-rejects',
  'single-step-before-no-op',
  'second-change-before-first-is-committed',
  'flush-ahead-of-own-log',
  'configuration-in-force-when-committed',
  'marked-before-sync',
  'leased-message-expires',
  'follower-reads-its-own-commit',
];

/** The mutants to run. Set `RRMQ_MUTANTS` to run more than 17. */
const RUN = QUICK.slice(0, Number(process.env['RRMQ_MUTANTS'] ?? 17));

/** Number of seeds to search when a mutant's known seed does not catch it. */
const SEEDS = 100;

const TIMEOUT_MS = 40 * 60_000;

function mutants(...args: string[]): { status: number | null; output: string } {
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, 'mutants', ...args], {
    encoding: 'utf8',
    timeout: TIMEOUT_MS,
  });
  return { status, output: stdout + stderr };
}

describe('mutants', () => {
  it('all build, with each patch matching the source exactly once', () => {
    const { status, output } = mutants('--build');
    expect(output).toContain(`All ${MUTANTS.length} mutants build.`);
    expect(status).toBe(0);
  });

  it('have unique names', () => {
    expect(new Set(MUTANTS.map(({ name }) => name)).size).toBe(MUTANTS.length);
    expect(MUTANTS.length).toBeGreaterThanOrEqual(30);
  });

  it(
    `are caught within ${SEEDS} seeds (${RUN.length} mutants)`,
    () => {
      const { status, output } = mutants('--seeds', String(SEEDS), '--only', RUN.join(','));
      expect(output).toContain(`${RUN.length} of ${RUN.length} mutants caught`);
      expect(status).toBe(0);
    },
    TIMEOUT_MS,
  );
});
