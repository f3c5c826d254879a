import { describe, expect, it } from '@jest/globals';
import { parseJoinFlags, withAdvertised } from '../src/join/join-flags.ts';

describe('join flags', () => {
  it('are combined with --advertise, unless both name a different port', () => {
    const wanted = { ip: undefined, port: 7001, internalPort: undefined };
    const address = { ip: 'a', port: 7001, internalPort: 7101 };
    expect(withAdvertised(wanted, address)).toEqual(address);
    expect(withAdvertised(wanted, { ip: 'a' })).toEqual({ ip: 'a', port: 7001 });
    expect(() => withAdvertised(wanted, { ip: 'a', port: 7002 })).toThrow(
      '--port is 7001, but --advertise has the port 7002',
    );
  });

  it.each([
    [{ port: '7399' }, '--port is only valid when joining a cluster'],
    [{ ip: '127.0.0.1' }, '--ip is only valid when joining a cluster'],
    [{ internalPort: '7399' }, '--internal-port is only valid when joining a cluster'],
    [{ as: 'learner', replaces: '3' }, '--as, --replaces are only valid when joining a cluster'],
    [{ join: 'http://a' }, 'A config file cannot be combined with --join'],
  ])('%j are rejected with a config file', (flags, words) => {
    expect(() => parseJoinFlags({ config: 'c.json', flags })).toThrow(words);
  });

  it('are reported by their command-line names', () => {
    const flags = { join: 'http://a', internalPort: '7399', dataDir: 'd' };
    expect(parseJoinFlags({ config: undefined, flags })).toMatchObject({
      typed: ['--join', '--internal-port'],
      as: 'voter',
    });
  });
});
