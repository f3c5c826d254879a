import { describe, expect, it } from '@jest/globals';
import {
  StateDiverged,
  StoreCorrupt,
  StoreDamaged,
  VersionUnsupported,
  encodeCommand,
} from '@rrmq/queue';
import { ApplyFailed, AssertionFailed, logIndex } from '@rrmq/raft';
import { ExitCode } from '../src/process/node-failure.ts';
import { explainFailure } from '../src/storage/explain-failure.ts';

const RECEIVE = encodeCommand({
  kind: 'once',
  key: 'private-key',
  command: { kind: 'receive', topic: 'orders', max: 1, settle: [] },
});
const ENTRY = 'log entry 12 (command "receive" for topic "orders", with an idempotency key)';

const explain = (cause: Error, command = RECEIVE) =>
  explainFailure(new ApplyFailed(logIndex(12), command, cause), { directory: 'data' });

describe('a disk error', () => {
  const explainError = (code: string, directory = 'data') =>
    explainFailure(Object.assign(new Error(`${code}: read`), { code, errno: -1, path: '1.log' }), {
      directory,
    });

  it('names an unreadable file, and promises nothing', () => {
    const { message, hint, exitCode } = explainError('EIO', 'my data');
    expect(message).toContain('1.log');
    expect(hint).toContain('`rrmq-node salvage "my data"`');
    expect(hint).not.toContain('recovered');
    expect(exitCode).toBe(ExitCode.diskFailure);
  });

  it.each(['ENOSPC', 'EMFILE', 'EACCES'])('does not suggest a salvage after %s', (code) => {
    expect(explainError(code).hint).not.toMatch(/salvage|recovered/);
  });

  it('names the user who needs access to the volume', () => {
    expect(explainError('EACCES').hint).toContain(`user ID ${process.getuid?.()}`);
  });
});

describe('a crash while applying an entry', () => {
  it.each<Error>([
    new StoreCorrupt('message 1 is missing from the store'),
    new AssertionFailed('a lease must exist'),
    new TypeError('topic is undefined'),
  ])('names the entry and does not blame the node after %s', (cause) => {
    const { message, hint, exitCode } = explain(cause);
    expect(message).toBe(`Cannot apply ${ENTRY}: ${cause.message}.`);
    expect(hint).toContain('keep data and the data directories of the other nodes');
    expect(hint).not.toMatch(/replace|remove/i);
    expect(exitCode).toBe(ExitCode.failure);
  });

  it.each<[Error, string]>([
    [new StoreDamaged('the page has the wrong checksum'), 'rrmq-node verify'],
    [new StateDiverged('the state hash differs'), '--replaces'],
    [new VersionUnsupported('the cluster is at version 99'), 'Upgrade this node'],
  ])('names the entry and keeps the advice for the local fault %s', (cause, advice) => {
    const { message, hint, exitCode } = explain(cause);
    expect(message).toContain(cause.message);
    expect(message).toContain(ENTRY);
    expect(hint).toContain(advice);
    expect(exitCode).toBe(ExitCode.corruptLog);
  });

  it('names an entry whose command cannot be decoded', () => {
    const { message } = explain(new TypeError('oops'), Buffer.from('????'));
    expect(message).toBe('Cannot apply log entry 12 (an unknown command): oops.');
  });
});
