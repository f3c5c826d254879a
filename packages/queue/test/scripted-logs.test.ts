import { describe, expect, it } from '@jest/globals';
import * as current from '@rrmq/queue';
import { BACKUP_SCRIPTS } from './support/former-rules/backup-scripts.ts';
import { BUDGET_SCRIPTS } from './support/former-rules/budget-scripts.ts';
import { FEATURE_SCRIPTS } from './support/former-rules/feature-scripts.ts';
import { KEY_SCRIPTS } from './support/former-rules/key-scripts.ts';
import { MESSAGE_SCRIPTS } from './support/former-rules/message-scripts.ts';
import { RESTORE_SCRIPTS } from './support/former-rules/restore-scripts.ts';
import { recordScript } from './support/former-rules/script-recorder.ts';
import { STEP_SCRIPTS } from './support/former-rules/step-scripts.ts';
import { computeOutcome, readScriptedLogs, writeScriptedLog } from './support/scripted-logs.ts';

const SCRIPTS = [
  ...BUDGET_SCRIPTS,
  ...KEY_SCRIPTS,
  ...MESSAGE_SCRIPTS,
  ...RESTORE_SCRIPTS,
  ...STEP_SCRIPTS,
  ...FEATURE_SCRIPTS,
  ...BACKUP_SCRIPTS,
];

/** See "Recorded logs" in docs/internals/testing.md. */
if (process.env['RRMQ_RECORD_SCRIPTS'] === '1') {
  const recorded = new Set(readScriptedLogs().map(({ name }) => name));
  for (const script of SCRIPTS.filter(({ name }) => !recorded.has(name)))
    writeScriptedLog(await recordScript(script));
}

const logs = readScriptedLogs();

const listTitles = (all: readonly { name: string; version: number }[]): string[] =>
  all.map(({ name, version }) => `version ${version}: ${name}`).toSorted();

describe('the scripted logs', () => {
  it('are the recordings of all scripts', () => {
    expect(listTitles(logs)).toEqual(listTitles(SCRIPTS));
  });

  it.each(logs)('keep the outcome that release $release computed for $title', async (log) => {
    const { stateHash, timersHash, snapshotHash, entries } = log;
    const outcome = await computeOutcome(current, entries);
    expect(outcome).toEqual({ stateHash, timersHash, snapshotHash });
  });
});
