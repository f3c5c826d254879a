import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { ExitCode } from '../../src/process/node-failure.ts';
import { type SupervisedSite, startSupervised } from '../support/supervised-site.ts';

/** Makes calls on the first node's files fail, as often as `fault.json` says. */
const PRELOAD = `
  const fs = require('node:fs');
  const { readFileSync } = fs;
  for (const call of ['access', 'read', 'readSync', 'readdirSync', 'readFileSync']) {
    const owner = call === 'access' ? fs.promises : fs;
    const real = owner[call];
    owner[call] = (target, ...rest) => {
      const isOpen = typeof target === 'number';
      const path = isOpen ? fs.readlinkSync('/proc/self/fd/' + target) : String(target);
      if (!path.includes('data-0')) return real(target, ...rest);
      const fault = JSON.parse(readFileSync('fault.json', 'utf8') || '{}');
      if (fault.call !== call || !path.endsWith(fault.file) || !fault.times)
        return real(target, ...rest);
      fs.writeFileSync('fault.json', JSON.stringify({ ...fault, times: fault.times - 1 }));
      const facts = { code: fault.code, errno: -1, syscall: call.replace('Sync', '') };
      throw Object.assign(new Error(fault.code), facts, isOpen ? {} : { path });
    };
  }`;

(process.platform === 'linux' ? describe : describe.skip)('an intact node', () => {
  let site: SupervisedSite;

  const faultFile = () => site.cluster.folder.file('fault.json');
  const fail = (call: string, file: string, code: string, times = 1) =>
    writeFileSync(faultFile(), JSON.stringify({ call, file, code, times }));

  /** Waits until the fault has passed and the node is sound, and returns its exits. */
  async function recover(): Promise<unknown[]> {
    await until('the fault', () => /"times":0/.exec(readFileSync(faultFile(), 'utf8'))?.[0]);
    expect(await site.isSound(0)).toBe(1);
    return site.exits.splice(0);
  }

  beforeAll(async () => {
    site = await startSupervised(3, '--check-interval-ms', '200', '--election-timeout-ms', '1000');
    await site.hasMembers(0, [1, 2, 3]);
    await using client = connect(site.cluster.urls, { token: site.token });
    await client.topics.create('orders');
    await until('a flush', async () => site.backUp(0));
    await site.stop(0);
    writeFileSync(faultFile(), '{}');
    writeFileSync(site.cluster.folder.file('faults.cjs'), PRELOAD);
    site.cluster.env = { ...site.cluster.env, NODE_OPTIONS: '--require ./faults.cjs' };
    site.start(0);
    await site.isSound(0);
  });

  afterAll(async () => site[Symbol.asyncDispose]());

  it.each([
    ['access', '.mdb', 'EACCES', 5],
    ['access', '.mdb', 'EIO', 1],
    ['read', '.log', 'EIO', 1],
    ['readSync', '.mdb', 'EIO', 4],
  ])('reports no damage if %s of %s fails with %s (%i times)', async (call, file, code, times) => {
    fail(call, file, code, times);
    expect(await recover()).toEqual([]);
    expect(site.cluster.node(0).stdout).not.toContain('data-damaged');
  });

  it('keeps its data if a read fails once during a backup', async () => {
    await using client = connect(site.cluster.urls, { token: site.token });
    for (const name of ['first', 'second'])
      await client.topic('orders').publish(name.padEnd(100_000, '.'));
    await until('a flush', async () => site.backUp(0));
    fail('readSync', '.log', 'EIO');
    expect(await site.backUp(0)).toBeUndefined();
    expect(await recover()).toEqual([]);
  });

  it.each([
    ['access', '.mdb', 'EACCES'],
    ['read', '.log', 'EIO'],
    ['readdirSync', 'data-0', 'EIO'],
    ['readFileSync', 'secret-files.json', 'EIO'],
  ])('keeps its data if %s of %s fails once with %s at startup', async (call, file, code) => {
    await site.stop(0);
    fail(call, file, code);
    site.start(0);
    expect(await recover()).toEqual([ExitCode.diskFailure]);
  });

  it.each([
    ['while it runs', 'access', '.mdb', 'former'],
    ['at startup', 'read', '.log', 'former-2'],
  ])('is replaced if EIO persists %s', async (moment, call, file, former) => {
    const id = await site.idOf(0);
    if (moment === 'at startup') await site.stop(0);
    fail(call, file, 'EIO', 1000);
    if (moment === 'at startup') site.start(0);
    await until('the move', () => existsSync(join(site.directory(0), former)));
    fail(call, file, 'EIO', 0);
    expect(await site.isSound(0)).toBeGreaterThan(id);
  });
});
