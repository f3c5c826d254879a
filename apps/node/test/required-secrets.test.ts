import { describe, expect, it } from '@jest/globals';
import { requireSecrets } from '../src/settings/required-secrets.ts';

/** A documentation address, which no machine has. The check never connects to it. */
const REMOTE = '203.0.113.9';
const NONE = { clusterSecret: undefined, adminToken: undefined };
const SECRET = { ...NONE, clusterSecret: 'secret' };
const peers = {
  hosts: ['127.0.0.1', REMOTE],
  ownHost: '127.0.0.1',
  secrets: NONE,
  needsAdminToken: false,
};

describe('the secrets of a start', () => {
  it.each([
    [{}, 'a cluster secret', '> cluster.secret'],
    [{ needsAdminToken: true }, 'a cluster secret and an admin token', '--admin-token-file'],
    [{ needsAdminToken: true, secrets: SECRET }, 'an admin token', '> admin.token'],
  ])('are required for a peer on another machine, with %j', async (change, what, hint) => {
    await expect(requireSecrets({ ...peers, ...change })).rejects.toMatchObject({
      message: `The peer ${REMOTE} is on another machine, so this node needs ${what}.`,
      exitCode: 2,
      hint: expect.stringContaining(hint),
    });
  });

  it.each([
    { secrets: SECRET },
    { hosts: ['127.0.0.2', 'localhost', '0.0.0.0'], needsAdminToken: true },
    { hosts: [REMOTE], ownHost: REMOTE },
  ])('suffice with %j', async (change) => {
    await expect(requireSecrets({ ...peers, ...change })).resolves.toBeUndefined();
  });
});
