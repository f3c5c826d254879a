import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { testCertificate, testKey } from '@rrmq/test-support/test-certificate';
import { timeOutInBackoff } from './support/deadlines.ts';
import { errorOf } from './support/fixture.ts';
import { json, problem, redirect, V1Node, viewOf } from './support/v1-node.ts';

const quick = { retryDelayMs: 1, retryDelayMsMax: 5 };
const address = { ip: '10.0.0.4', port: 7004, internalPort: 7104 };
const change = { clusterId: 'c', clusterEpoch: 1, members: [], id: 4 };
const configuration = {
  members: [],
  voters: [1],
  outgoing: [],
  learners: [4],
  promoting: [{ id: 4 }],
  nextId: 5,
};

describe('the cluster status', () => {
  it('comes from the leader, which is found through a follower', async () => {
    await using leader = await V1Node.start();
    await using follower = await V1Node.start();
    follower.role = 'Follower';
    const urls = [leader.url, follower.url];
    leader.script = (_, response) => json(response, 200, viewOf(urls, 1, 1));
    follower.script = (_, response) => json(response, 200, viewOf(urls, 2, 1));
    await using client = connect(follower.url, quick);
    expect(await client.cluster.status()).toEqual(viewOf(urls, 1, 1));
    expect(await client.cluster.status({ from: follower.url })).toMatchObject({ node: 2 });
  });

  it('comes from a follower when the leader is unreachable or unknown', async () => {
    await using follower = await V1Node.start();
    follower.role = 'Follower';
    const urls = ['http://127.0.0.1:1', follower.url];
    follower.script = (_, response) => json(response, 200, viewOf(urls, 2, 1));
    await using client = connect(follower.url, quick);
    expect(await client.cluster.status()).toMatchObject({ node: 2, leader: 1 });
    follower.script = (_, response) => json(response, 200, viewOf(urls, 2, null));
    expect(await client.cluster.status()).toMatchObject({ node: 2, leader: null });
  });

  it('is requested with the client token instead of the admin token', async () => {
    await using node = await V1Node.start((_, response) => json(response, 200, viewOf([], 1, 1)));
    await using client = connect(node.url, { ...quick, token: 'client', adminToken: 'secret' });
    await client.cluster.status();
    expect(node.seen[0]?.headers.authorization).toBe('Bearer client');
  });

  it('fails for an invalid URL', async () => {
    await using client = connect('http://127.0.0.1:1', quick);
    const error = await errorOf(client.cluster.status({ from: 'http://a/v1/cluster' }));
    expect(error).toMatchObject({ code: 'invalid-parameter', outcome: 'none' });
  });

  it('fails on an unrecognized response', async () => {
    await using node = await V1Node.start((_, response) => json(response, 200, { hello: 1 }));
    await using client = connect(node.url, quick);
    const error = await errorOf(client.cluster.status({ from: node.url }));
    expect(error).toMatchObject({ code: 'unexpected-reply' });
  });
});

describe('creating a token', () => {
  const wanted = { name: 'n', scopes: ['admin'] };

  it('is not retried after an unknown outcome', async () => {
    await using node = await V1Node.start((_, response) =>
      problem(response, 'not-committed-in-time'),
    );
    await using client = connect(node.url, { ...quick, token: 'mine' });
    expect(await errorOf(client.tokens.create(wanted))).toMatchObject({ outcome: 'unknown' });
    expect(node.seen.map(({ call }) => call)).toEqual(['POST /v1/tokens']);
    expect(node.seen[0]?.headers.authorization).toBe('Bearer mine');
  });

  it('is retried when the attempt had no effect', async () => {
    const made = { ...wanted, id: 'a', createdAt: '2026-01-01T00:00:00Z', expiresAt: null };
    await using node = await V1Node.start((_, response) => {
      if (node.seen.length < 3) problem(response, 'unconfirmed');
      else json(response, 201, { ...made, expired: false, token: 'rrmq_a_b' });
    });
    await using client = connect(node.url, quick);
    expect(await client.tokens.create(wanted)).toMatchObject({ id: 'a', token: 'rrmq_a_b' });
  });
});

describe('cluster changes', () => {
  it('are sent to the right endpoints with the admin token', async () => {
    await using node = await V1Node.start(({ call }, response) => {
      if (call === 'POST /v1/cluster/members') json(response, 201, { ...change, configuration });
      else if (call === 'POST /v1/cluster/leadership') json(response, 200, { leader: 2 });
      else json(response, 200, viewOf([], 1, 1));
    });
    await using client = connect(node.url, { ...quick, adminToken: 'secret' });
    const added = await client.cluster.addMember({ address, as: 'learner', replaces: 2 });
    expect(added).toEqual({ ...change, configuration, added: true });
    await client.cluster.removeMembers([2, 3]);
    await client.cluster.promote([4], { timeoutMs: 20_000 });
    expect(await client.cluster.transferLeadership({ to: 2 })).toEqual({ leader: 2 });
    await client.cluster.transferLeadership();
    expect(node.seen.map(({ call, body }) => `${call} ${body}`.trim())).toEqual([
      `POST /v1/cluster/members ${JSON.stringify({ address, as: 'learner', replaces: 2 })}`,
      'DELETE /v1/cluster/members/2,3',
      'POST /v1/cluster/members/4/promote',
      'POST /v1/cluster/leadership {"target":2}',
      'POST /v1/cluster/leadership {}',
    ]);
    expect(node.seen.map(({ headers }) => headers.authorization)).toEqual(
      Array(5).fill('Bearer secret'),
    );
    expect(node.seen[2]?.headers['rrmq-timeout-ms']).toBe('18000');
  });

  it('report when the node was already a member', async () => {
    await using node = await V1Node.start((_, response) =>
      json(response, 200, { ...change, configuration }),
    );
    await using client = connect(node.url, quick);
    expect(await client.cluster.addMember({ address })).toMatchObject({ added: false });
  });

  it('follow redirects to the leader', async () => {
    await using leader = await V1Node.start((_, response) => json(response, 200, { leader: 3 }));
    await using follower = await V1Node.start();
    follower.role = 'Follower';
    follower.script = (_, response) => redirect(response, leader.url, '/v1/cluster/leadership');
    await using client = connect(follower.url, { ...quick, adminToken: 'secret' });
    expect(await client.cluster.transferLeadership()).toEqual({ leader: 3 });
    expect(leader.seen[0]?.headers.authorization).toBe('Bearer secret');
  });

  it('never follow a redirect to another protocol', async () => {
    await using plain = await V1Node.start((_, response) => json(response, 200, { leader: 1 }));
    const tls = { cert: testCertificate, key: testKey };
    await using node = await V1Node.start(
      (_, response) => redirect(response, plain.url, '/v1/cluster/leadership'),
      tls,
    );
    await using client = connect(node.url, { ...quick, ca: testCertificate, timeoutMs: 300 });
    const error = await errorOf(client.cluster.transferLeadership());
    // The last error depends on which step the timeout interrupts.
    expect(['not-leader', 'timeout']).toContain(error.code);
    expect(plain.seen).toEqual([]);
  });

  it('are retried when they had no effect', async () => {
    let calls = 0;
    await using node = await V1Node.start((_, response) => {
      if (++calls < 3) problem(response, calls === 1 ? 'no-leader' : 'change-in-progress');
      else json(response, 200, viewOf([], 1, 1));
    });
    const retried: string[] = [];
    const onRetry = ({ call, error }: { call: string; error: { code: string } }) =>
      retried.push(`${call}: ${error.code}`);
    await using client = connect(node.url, { ...quick, onRetry });
    await client.cluster.removeMembers([2]);
    expect(retried).toEqual(['removeMembers: no-leader', 'removeMembers: change-in-progress']);
  });

  it.each([
    ['would-lose-quorum', 'none', 409],
    ['unauthorized', 'none', 401],
  ] as const)('are not retried after %s', async (code, outcome, status) => {
    await using node = await V1Node.start((_, response) => problem(response, code, 'node 2 hangs'));
    await using client = connect(node.url, { ...quick, adminToken: 'secret' });
    const error = await errorOf(client.cluster.removeMembers([2]));
    expect(error).toMatchObject({ code, outcome, status, url: node.url, reason: 'node 2 hangs' });
    expect(JSON.stringify(error)).not.toContain('secret');
    expect(node.seen).toHaveLength(1);
  });

  it('are retried after an unknown outcome, except for a leadership transfer', async () => {
    await using node = await V1Node.start((_, response) => {
      if (node.seen.length < 2) return problem(response, 'not-committed-in-time');
      json(response, 200, viewOf([], 1, 1));
    });
    await using client = connect(node.url, quick);
    expect(await client.cluster.removeMembers([2])).toMatchObject({ node: 1 });
    expect(node.seen).toHaveLength(2);
    node.script = (_, response) => problem(response, 'not-committed-in-time');
    const error = await errorOf(client.cluster.transferLeadership());
    expect(error).toMatchObject({ code: 'not-committed-in-time', outcome: 'unknown' });
    expect(node.seen).toHaveLength(3);
  });

  it('keep the reported outcome when a newer node returns an unknown code', async () => {
    await using node = await V1Node.start((_, response) => {
      const body = { code: 'too-warm', outcome: 'none', retryable: false, detail: 'open a window' };
      json(response, 409, { type: 'urn:x', title: 'x', status: 409, ...body });
    });
    await using client = connect(node.url, quick);
    expect(await errorOf(client.cluster.removeMembers([2]))).toMatchObject({
      code: 'unexpected-reply',
      outcome: 'none',
      message: 'open a window. The error code is "too-warm".',
    });
  });

  it('with invalid arguments are rejected without a request', async () => {
    await using client = connect('http://127.0.0.1:1', quick);
    const wrong = { address: { ip: 'http://a', port: 1 } };
    const errors = [
      await errorOf(client.cluster.addMember(wrong)),
      await errorOf(client.cluster.removeMembers([])),
      await errorOf(client.cluster.promote([0.5])),
    ];
    const codes = ['invalid-body', 'invalid-parameter', 'invalid-parameter'];
    expect(errors.map(({ code }) => code)).toEqual(codes);
  });
});

describe('https', () => {
  it('trusts only the given CA', async () => {
    const tls = { cert: testCertificate, key: testKey };
    await using node = await V1Node.start(
      (_, response) => json(response, 200, viewOf([], 1, 1)),
      tls,
    );
    await using trusting = connect(node.url, { ...quick, ca: testCertificate });
    expect(await trusting.cluster.status()).toMatchObject({ node: 1 });
    expect(await trusting.status()).toMatchObject([{ reachable: true, role: 'Leader' }]);
    const retries: unknown[] = [];
    const onRetry = (retry: unknown): void => void retries.push(retry);
    await using wary = connect(['https://127.0.0.1:1', node.url], { ...quick, onRetry });
    for (const call of [
      wary.topic('a').publish('m'),
      wary.pop('a'),
      wary.cluster.status(),
      wary.backup.save().next(),
      wary.backup.restore([]),
    ]) {
      const error = await errorOf(call);
      expect(error).toMatchObject({
        code: 'untrusted-certificate',
        outcome: 'none',
        retryable: false,
        url: node.url,
      });
      expect(error.message).toContain(
        `The TLS certificate of ${node.url} is not trusted: self-signed`,
      );
    }
    expect(retries).toEqual([]);
  });

  it('fails without retries on a port without TLS', async () => {
    await using node = await V1Node.start();
    const url = node.url.replace('http:', 'https:');
    await using client = connect(url, quick);
    for (const call of [client.topics.get('t'), client.backup.save().next()]) {
      expect(await errorOf(call)).toMatchObject({
        code: 'wrong-scheme',
        outcome: 'none',
        retryable: false,
        url,
        message: `Cannot connect to ${url} because that port does not use TLS. Change the URL to http://.`,
      });
    }
  });

  it('is suggested when a port closes a plain http connection', async () => {
    const tls = { cert: testCertificate, key: testKey };
    await using node = await V1Node.start(undefined, tls);
    const url = node.url.replace('https:', 'http:');
    using _ = timeOutInBackoff();
    await using client = connect(url, quick);
    const error = await errorOf(client.topics.get('t'));
    expect(error).toMatchObject({ code: 'unreachable', outcome: 'none', retryable: true, url });
    expect(error.message).toContain('If that port uses TLS, change the URL to https');
    const [report] = await client.status();
    expect(report).toMatchObject({ error: { code: 'unreachable', outcome: 'none', url } });
  });

  it.each([
    '',
    'no certificate',
    testKey,
    testCertificate.replace('MIIB', 'XXXX'),
    testCertificate.slice(0, 100),
  ])('rejects the ca option %j', (ca) => {
    expect(() => connect('https://a', { ca })).toThrow(
      new RangeError('ca must contain one or more certificates in PEM format.'),
    );
    expect(() => connect('https://a', { ca: Buffer.from(ca) })).toThrow(RangeError);
  });

  it('accepts several CA certificates with text between them', () => {
    const ca = `# first\n${testCertificate}# second\n${testCertificate}`;
    expect(() => connect('https://a', { ca })).not.toThrow();
  });

  it.each(['', 'two words', 'line\nfeed'])('rejects the token %j', (adminToken) => {
    expect(() => connect('http://a', { adminToken })).toThrow(RangeError);
  });
});
