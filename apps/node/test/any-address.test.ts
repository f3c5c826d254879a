import { describe, expect, it } from '@jest/globals';
import { isAnyAddress } from '../src/network/endpoints.ts';

describe('isAnyAddress', () => {
  it.each(['0.0.0.0', '::', '0', '0:0:0:0:0:0:0:0'])(
    'recognizes %s as a wildcard address',
    (ip) => {
      expect(isAnyAddress(ip)).toBe(true);
    },
  );

  it.each(['127.0.0.1', '::1', '10.0.0.1', 'a', 'f00'])(
    'does not treat %s as a wildcard address',
    (ip) => {
      expect(isAnyAddress(ip)).toBe(false);
    },
  );
});
