import { describe, expect, it } from '@jest/globals';
import {
  type Command,
  MemoryStoreHost,
  VERSION_MAX,
  VersionUnsupported,
  commandVersion,
  defaultTopicSettings,
} from '@rrmq/queue';
import { protocolOfBackup } from '@rrmq/queue/internal';
import { logIndex, logTime } from '@rrmq/raft';
import { chunksOf, create, install, machineAfter, openMachine, run } from './support/commands.ts';
import { goldenCommandsByVersion } from './support/golden-job-commands.ts';

const raise = (version: number): Command => ({ kind: 'raise-version', version });
const limited = { ...create('t'), settings: { ...defaultTopicSettings, concurrency: 2 } };
const UNKNOWN_COMMAND = Buffer.from([1, 200, 0, 0]);

describe('the cluster version', () => {
  it.each<[string, Command[], number]>([
    ['an empty log', [], 3],
    ['a plain topic', [create('t')], 3],
    ['a topic with a concurrency limit', [limited], 5],
    ['a raise', [raise(6)], 6],
    ['a raise and a feature of version 5', [raise(6), limited], 6],
    ['two raises', [raise(6), raise(7)], 7],
    ['a raise to an older version', [raise(7), raise(6)], 7],
  ])('after %s survives a restart and a snapshot', async (_, history, version) => {
    const host = new MemoryStoreHost();
    const machine = await machineAfter([create('other'), ...history], { host });
    const follower = await openMachine();
    await machine.flush();
    await install(follower, await chunksOf(machine), 2);
    await machine.close();
    const reopened = await openMachine({ host });
    expect([reopened.version, follower.version]).toEqual([version, version]);
  });

  it('does not change when the same raise is applied twice', async () => {
    const machine = await machineAfter([raise(6)]);
    expect(run(machine, raise(6))).toEqual({ ok: true, kind: 'changed', created: false });
  });

  it('stops a node that does not support it', async () => {
    const machine = await openMachine();
    expect(() => run(machine, raise(VERSION_MAX + 1))).toThrow(VersionUnsupported);
  });

  it('makes an unknown command fatal from version 6 on', async () => {
    const [before, after] = [await machineAfter([create('t')]), await machineAfter([raise(6)])];
    const entry = [UNKNOWN_COMMAND, logTime(after.time), logIndex(2)] as const;
    expect(before.apply(...entry)).toEqual({ ok: false, code: 'malformed-command' });
    expect(() => after.apply(...entry)).toThrow(VersionUnsupported);
  });

  it.each<[Command, number]>([
    [create('t'), 3],
    [{ kind: 'once', key: 'k', command: limited }, 5],
    [{ kind: 'delete-schedule', name: 's' }, 5],
  ])('that %j needs is %d', (command, version) => {
    expect(commandVersion(command)).toBe(version);
  });

  it('has golden bytes for its commands, up to the newest version', () => {
    const versions = Array.from({ length: VERSION_MAX - 7 }, (_, at) => String(at + 8));
    expect(Object.keys(goldenCommandsByVersion)).toEqual(versions);
  });

  it.each(
    Object.entries(goldenCommandsByVersion).flatMap(([version, rows]) =>
      rows.map(([name, , command]) => [Number(version), name, command] as const),
    ),
  )('%i is the first that accepts %s', async (version, _, command) => {
    expect(commandVersion(command)).toBe(version);
    const machine = await machineAfter([raise(version - 1), create('t')]);
    expect(run(machine, command)).toEqual({ ok: false, code: 'malformed-command' });
  });

  it.each<[Command[], boolean]>([
    [[], false],
    [[raise(6)], true],
  ])('decides whether a backup of version 6 is accepted after %j', async (history, isAccepted) => {
    const source = await machineAfter([raise(6), create('t')]);
    await source.flush();
    const [chunk = Buffer.alloc(0)] = await chunksOf(source);
    const begin = { kind: 'restore-begin', backupId: 'b', text: '' } as const;
    const target = await machineAfter([...history, begin]);
    expect(protocolOfBackup(chunk)).toBe(6);
    expect(run(target, { kind: 'restore-chunk', number: 0, chunk })).toMatchObject(
      isAccepted ? { ok: true } : { code: 'backup-rejected' },
    );
  });
});
