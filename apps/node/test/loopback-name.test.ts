import { describe, expect, it } from '@jest/globals';
import { addressesFacing } from '../src/network/loopback-name.ts';

const CIDRS = ['127.0.0.1/8', '::1/128', 'fe80::1/64', '10.0.0.1/24', 'fd00::1/64', '192.0.2.1/24'];
const interfaces = CIDRS.map((cidr) => ({ address: cidr.replace(/\/.*/, ''), cidr }));

describe('the addresses that face the peers', () => {
  it.each([
    ['are none without a remote peer', [], []],
    ['are those in the subnet of a peer', ['10.0.0.2', '10.7.0.3'], ['10.0.0.1']],
    ['include IPv6 addresses', ['fd00::2'], ['fd00::1']],
    [
      'are all network addresses behind a router',
      ['10.7.0.3'],
      ['10.0.0.1', 'fd00::1', '192.0.2.1'],
    ],
  ])('%s', (_, peers, expected) => {
    expect(addressesFacing(peers, interfaces)).toEqual(expected);
  });
});
