import { createHash } from 'node:crypto';
import { inspect } from 'node:util';
import { describe, expect, it, jest } from '@jest/globals';
import { tokenCreatedSchema } from '@rrmq/contract/internal';
import type { Command } from '@rrmq/queue';
import { term } from '@rrmq/raft/internal';
import { type Answer, type NodeUnderTest, startNode, until } from './support/node-under-test.ts';
import { leaderElsewhere } from './support/test-group.ts';

/** These tests prepare their topics without a token. */
const options = { adminToken: 'the-admin-token', requireTokens: false };
const admin = { authorization: `Bearer ${options.adminToken}` };

const json = (answer: Answer): unknown => JSON.parse(answer.text);
const codeOf = (answer: Answer): string => {
  const { code } = json(answer) as { code?: string };
  return code ?? answer.headers['rrmq-error']?.toString().replace(/:.*/, '') ?? '';
};
const seen = (answer: Answer): string =>
  `${answer.status} ${answer.status < 300 ? '' : codeOf(answer)}`;

async function create(node: NodeUnderTest, scopes: string[], more: object = {}) {
  const answer = await node.call('POST', '/v1/tokens', { name: 'n', scopes, ...more }, admin);
  expect([answer.status, answer.text]).toEqual([201, answer.text]);
  const { id, token } = tokenCreatedSchema.strict().parse(json(answer));
  return { id, token, headers: { authorization: `Bearer ${token}` } };
}

const storeRule = (node: NodeUnderTest, required: boolean) =>
  node.group.run({ kind: 'require-tokens', required });

async function createStored(node: NodeUnderTest, scopes: string[]) {
  const digest = createHash('sha256').update('secret').digest();
  await node.group.run({ kind: 'create-token', id: 'stored', name: 'n', digest, scopes });
  return { authorization: 'Bearer rrmq_stored_secret' };
}

/** A node with the topics `orders.eu` and `mail`, and a message in each. */
async function startWithTopics(settings: object = options): Promise<NodeUnderTest> {
  const node = await startNode({}, settings);
  for (const topic of ['orders.eu', 'mail']) {
    await node.call('PUT', '/topic', { topic });
    await node.call('PUT', '/message', { topic, message: 'm' });
  }
  return node;
}

const noWait = { waitMs: 0 };

/** One request of each kind for a topic. */
const calls = (topic: string): [scope: string, method: string, path: string, body?: object][] => [
  ['publish', 'POST', `/v1/topics/${topic}/messages`, { body: 1 }],
  ['publish', 'PUT', '/message', { topic, message: 'x' }],
  ['receive', 'POST', `/v1/topics/${topic}/receive`, noWait],
  ['receive', 'POST', `/v1/topics/${topic}/ack`, { tokens: ['A'.repeat(38)] }],
  ['read', 'GET', `/v1/topics/${topic}/messages`],
  ['receive', 'GET', `/message/${topic}`],
  ['control', 'DELETE', `/v1/topics/${topic}/messages/9-9`],
  ['manage', 'PATCH', `/v1/topics/${topic}`, { maxFailures: 3 }],
  ['manage', 'POST', `/v1/topics/${topic}/purge`, {}],
  ['manage', 'PUT', '/topic', { topic }],
  ['any', 'GET', `/v1/topics/${topic}`],
];

describe('a client token', () => {
  it('is shown once, and only its hash is written to the log', async () => {
    await using node = await startNode({}, options);
    const { id, token } = await create(node, ['publish:orders.*'], { ttlMs: 60_000 });
    expect(token).toMatch(new RegExp(`^rrmq_${id}_[0-9a-f]{40}$`));
    const list = await node.call('GET', '/v1/tokens', undefined, admin);
    expect(json(list)).toEqual({
      tokens: [
        {
          id,
          name: 'n',
          scopes: ['publish:orders.*'],
          createdAt: '2026-01-01T00:00:00.000Z',
          expiresAt: '2026-01-01T00:01:00.000Z',
          expired: false,
        },
      ],
      nextCursor: null,
    });
    const secret = token.split('_')[2] ?? '';
    const log = inspect(node.group.batches, { depth: 9, maxStringLength: null });
    expect(log).toContain(id);
    expect(log).not.toContain(secret);
  });

  it.each(['publish', 'read', 'receive', 'control', 'manage'])(
    'with the %s scope can perform that action on its topics and read them, but nothing else',
    async (scope) => {
      await using node = await startWithTopics();
      const { headers } = await create(node, [`${scope}:orders.*`]);
      for (const [needed, method, path, body] of calls('orders.eu')) {
        const answer = await node.call(method, path, body, headers);
        const isAllowed =
          needed === scope ||
          needed === 'any' ||
          (needed === 'read' && scope === 'receive') ||
          (needed === 'control' && scope === 'manage');
        const isForbidden = answer.status === 403 && codeOf(answer) === 'forbidden';
        expect([path, isForbidden]).toEqual([path, !isAllowed]);
      }
      for (const [, method, path, body] of calls('mail')) {
        const answer = await node.call(method, path, body, headers);
        expect([path, seen(answer)]).toEqual([path, '403 forbidden']);
      }
      for (const path of ['/v1/tokens', '/v1/backup']) {
        expect(seen(await node.call('GET', path, undefined, headers))).toBe('403 forbidden');
      }
    },
  );

  it('lists only the topics that it has a scope for', async () => {
    await using node = await startWithTopics();
    const { headers } = await create(node, ['receive:mail']);
    const page = json(await node.call('GET', '/v1/topics', undefined, headers));
    expect(page).toMatchObject({ topics: [{ name: 'mail' }], nextCursor: null });
    expect((await node.call('GET', '/topic', undefined, headers)).text).toBe(
      '{"success":true,"topics":["mail"]}',
    );
  });

  it('with the admin scope can do everything the admin token can, including cluster changes', async () => {
    await using node = await startNode({}, options);
    const { headers } = await create(node, ['admin']);
    expect((await node.call('GET', '/v1/tokens', undefined, headers)).status).toBe(200);
    expect((await node.call('GET', '/v1/backup', undefined, headers)).status).toBe(200);
    expect((await node.call('PUT', '/topic', { topic: 't' }, headers)).status).toBe(200);
  });

  it('that is wrong, deleted or expired is rejected even if tokens are not required', async () => {
    await using node = await startWithTopics();
    const { id, token, headers } = await create(node, ['admin']);
    const expiring = await create(node, ['admin'], { ttlMs: 1000 });
    const see = async ({ authorization }: { authorization: string }) => {
      const answers = [
        await node.call('GET', '/v1/topics/mail', undefined, { authorization }),
        await node.call('GET', '/topic', undefined, { authorization }),
        await node.call('PUT', '/message', { topic: 'mail', message: 'm' }, { authorization }),
      ];
      return answers.map(({ status }) => status);
    };
    expect(await see(headers)).toEqual([200, 200, 200]);
    for (const wrong of [`${token}0`, token.slice(0, -1), `rrmq_${id}_`, 'x', `x${token}`]) {
      expect(await see({ authorization: `Bearer ${wrong}` })).toEqual([401, 401, 401]);
    }
    // Other authorization schemes are ignored.
    expect(await see({ authorization: 'Basic eDp5' })).toEqual([200, 200, 200]);
    expect(await see(expiring.headers)).toEqual([200, 200, 200]);
    node.group.nowMs += 1000;
    await node.group.run({ kind: 'advance' });
    expect(await see(expiring.headers)).toEqual([401, 401, 401]);
    const deleted = await node.call('DELETE', `/v1/tokens/${id}`, undefined, admin);
    expect([deleted.status, json(deleted)]).toMatchObject([200, { id, name: 'n' }]);
    expect(await see(headers)).toEqual([401, 401, 401]);
    const again = await node.call('DELETE', `/v1/tokens/${id}`, undefined, admin);
    expect(seen(again)).toBe('404 unknown-token');
  });

  it('that this node does not know is checked again after a linearizable read', async () => {
    await using node = await startWithTopics();
    const headers = { authorization: 'Bearer rrmq_new_secret' };
    const { reads } = node.group;
    expect((await node.call('GET', '/v1/cluster', undefined, headers)).status).toBe(401);
    expect(node.group.reads).toBe(reads + 1);
    node.group.behaviour = 'unconfirmed';
    expect(seen(await node.call('GET', '/v1/cluster', undefined, headers))).toBe('503 no-leader');
    expect(seen(await node.call('GET', '/topic', undefined, headers))).toBe('400 no-leader');
    node.group.behaviour = 'hang';
    const asked = node.call('GET', '/v1/cluster', undefined, headers);
    await until(() => node.group.held > 0);
    node.group.behaviour = 'commit';
    const digest = createHash('sha256').update('secret').digest();
    await node.group.run({
      kind: 'create-token',
      id: 'new',
      name: 'n',
      digest,
      scopes: ['receive:x'],
    });
    node.group.release();
    expect((await asked).status).toBe(200);
  });
});

describe('a stored rule that requires tokens', () => {
  it('applies to every request, including the root API, but not to probes', async () => {
    await using node = await startWithTopics({});
    const headers = await createStored(node, ['admin']);
    await storeRule(node, true);
    for (const [, method, path, body] of calls('mail')) {
      const answer = await node.call(method, path, body);
      expect([path, seen(answer)]).toEqual([path, '401 unauthorized']);
      expect(answer.headers['www-authenticate']).toMatch(/^Bearer/);
      expect(answer.text).toContain(path.startsWith('/v1/') ? 'problem' : '{"success":false}');
      expect((await node.call(method, path, body, headers)).status).not.toBe(401);
    }
    for (const path of ['/topic', '/v1/topics', '/v1/cluster', '/v1/access']) {
      expect(seen(await node.call('GET', path))).toBe('401 unauthorized');
    }
    for (const path of ['/', '/livez', '/health', '/readyz', '/status']) {
      expect((await node.call('GET', path)).status).toBe(200);
    }
  });

  it('is overridden if the flag is off, which leaves admin requests protected', async () => {
    await using node = await startWithTopics();
    await storeRule(node, true);
    expect(json(await node.call('GET', '/v1/access'))).toEqual({ tokensRequired: false });
    expect(seen(await node.call('GET', '/v1/tokens'))).toBe('401 unauthorized');
  });
});

describe.each([true, undefined])(
  'a node with an admin token and requireTokens: %s',
  (requireTokens) => {
    const closed = { ...options, requireTokens };

    it('rejects every request without a token, whatever rule is stored', async () => {
      await using node = await startNode({}, closed);
      const paths = [
        '/topic',
        '/metrics',
        '/v1/cluster',
        '/v1/problems',
        '/v1/tokens',
        '/v1/backup',
      ];
      for (const stored of [undefined, true, false]) {
        if (stored !== undefined) await storeRule(node, stored);
        for (const [, method, path, body] of calls('mail')) {
          expect([path, seen(await node.call(method, path, body))]).toEqual([
            path,
            '401 unauthorized',
          ]);
          expect((await node.call(method, path, body, admin)).status).not.toBe(401);
        }
        for (const path of paths)
          expect([path, seen(await node.call('GET', path))]).toEqual([path, '401 unauthorized']);
      }
    });

    it('keeps the open endpoints open, and reports that tokens are required', async () => {
      await using node = await startNode({}, closed);
      for (const path of ['/', '/livez', '/health', '/readyz', '/status'])
        expect([path, (await node.call('GET', path)).status]).toEqual([path, 200]);
      expect(json(await node.call('GET', '/v1/caller'))).toEqual({
        scopes: [],
        hasToken: false,
        adminTokenSet: true,
      });
      const metrics = await node.call('GET', '/metrics', undefined, admin);
      expect(metrics.text).toMatch(/^rrmq_tokens_required 1$/m);
    });

    it('stays closed, and open to the admin token, when the last client token is revoked', async () => {
      await using node = await startNode({}, closed);
      const { id, headers } = await create(node, ['admin']);
      await node.call('PUT', '/topic', { topic: 't' }, headers);
      const waiting = node.call('POST', '/v1/topics/t/receive', { waitMs: 50_000 }, headers);
      await until(() => node.server.waitingReceives === 1);
      await node.call('DELETE', `/v1/tokens/${id}`, undefined, admin);
      expect(seen(await waiting)).toBe('401 unauthorized');
      expect(seen(await node.call('GET', '/topic'))).toBe('401 unauthorized');
      expect((await node.call('GET', '/topic', undefined, admin)).status).toBe(200);
    });
  },
);

describe('a waiting receive', () => {
  const receive = (node: NodeUnderTest, headers: object, more: object = {}) =>
    node.call('POST', '/v1/topics/t/receive', { waitMs: 50_000, ...more }, headers);

  it('ends when its token is deleted or expires', async () => {
    await using node = await startNode({}, options);
    await node.call('PUT', '/topic', { topic: 't' });
    const [deleted, expired, kept] = [
      await create(node, ['receive:t']),
      await create(node, ['receive:t'], { ttlMs: 1000 }),
      await create(node, ['receive:t']),
    ];
    const ofDeleted = receive(node, deleted.headers);
    const ofExpired = receive(node, expired.headers);
    const ofKept = receive(node, kept.headers);
    await until(() => node.server.waitingReceives === 3);
    await node.call('DELETE', `/v1/tokens/${deleted.id}`, undefined, admin);
    expect(seen(await ofDeleted)).toBe('401 unauthorized');
    expect(node.server.waitingReceives).toBe(2);
    node.group.nowMs += 1000;
    await node.group.run({ kind: 'advance' });
    expect(seen(await ofExpired)).toBe('401 unauthorized');
    await node.call('PUT', '/message', { topic: 't', message: 'm' }, admin);
    expect(await ofKept).toMatchObject({ status: 200 });
    expect(node.server.waitingReceives).toBe(0);
  });

  it('ends when it is anonymous and tokens become required', async () => {
    await using node = await startNode();
    await node.call('PUT', '/topic', { topic: 't' });
    const waiting = receive(node, {});
    await until(() => node.server.waitingReceives === 1);
    await storeRule(node, true);
    expect(seen(await waiting)).toBe('401 unauthorized');
  });

  it('reports an unknown outcome if it included settlements', async () => {
    await using node = await startNode({}, options);
    await node.call('PUT', '/topic', { topic: 't' });
    const { id, headers } = await create(node, ['receive:t']);
    const waiting = receive(node, headers, { settle: { ack: ['A'.repeat(38)] } });
    await until(() => node.server.waitingReceives === 1);
    await node.call('DELETE', `/v1/tokens/${id}`, undefined, admin);
    expect(seen(await waiting)).toBe('504 not-committed-in-time');
  });
});

describe('a follower', () => {
  it('authorizes the requests that it serves, and leaves unknown tokens to the leader', async () => {
    await using node = await startNode({}, options);
    const { headers } = await create(node, ['receive:t']);
    node.group.overrides = { role: 'follower', leader: leaderElsewhere };
    expect((await node.call('GET', '/v1/cluster', undefined, headers)).status).toBe(200);
    const never = { 'RRMQ-Forward': 'never' };
    const add = { address: { ip: '10.0.0.3', port: 1 } };
    const asked = await node.call('POST', '/v1/cluster/members', add, { ...headers, ...never });
    expect(seen(asked)).toBe('403 forbidden');
  });
});

describe('a node that has not applied the whole log', () => {
  const leaderCalls = [
    ...calls('mail').filter(([, method, path]) => method !== 'GET' || !path.startsWith('/v1')),
    ['receive', 'GET', '/v1/topics/mail/messages?consistency=leader'],
    ['admin', 'POST', '/v1/tokens', { name: 'another', scopes: ['admin'] }],
  ].map(
    ([, method, path, body]) =>
      ({ method, path, body }) as { method: string; path: string; body?: object },
  );

  /** Sends a request to a new leader, which applies `command` from an earlier term only after the request has arrived. */
  async function whileCatchingUp(
    node: NodeUnderTest,
    send: () => Promise<Answer>,
    command: Command,
  ) {
    const { group } = node;
    group.overrides = { term: term(4), ready: false };
    const waits = jest.spyOn(group, 'watchProgress');
    let hasResponded = false;
    const answer = send().finally(() => (hasResponded = true));
    await until(() => hasResponded || waits.mock.calls.length > 0);
    await group.run(command);
    group.overrides = { term: term(4) };
    return seen(await answer);
  }

  it.each(leaderCalls)(
    'rejects $method $path with a token that the log revokes',
    async ({ method, path, body }) => {
      await using node = await startWithTopics();
      const { id, headers } = await create(node, ['admin', 'publish:*', 'receive:*', 'manage:*']);
      const { appliedIndex } = node.group.machine;
      const send = () => node.call(method, path, body, headers);
      expect(await whileCatchingUp(node, send, { kind: 'delete-token', id })).toBe(
        '401 unauthorized',
      );
      expect(node.group.machine.appliedIndex).toBe(appliedIndex + 1);
    },
  );

  it.each([
    ['rejects an anonymous publish', false, '401 unauthorized'],
    ['serves a publish with a token', true, '200 '],
  ])('%s if the log requires tokens', async (_, hasToken, expected) => {
    await using node = await startWithTopics({});
    const headers = await createStored(node, ['publish:*']);
    const send = () =>
      node.call('PUT', '/message', { topic: 'mail', message: 'x' }, hasToken ? headers : {});
    expect(await whileCatchingUp(node, send, { kind: 'require-tokens', required: true })).toBe(
      expected,
    );
  });

  it.each(['messages', 'export'])(
    'checks the token for GET %s after the read barrier',
    async (path) => {
      await using node = await startWithTopics();
      const { id, headers } = await create(node, ['receive:*']);
      node.group.behaviour = 'hang';
      const answer = node.call('GET', `/v1/topics/mail/${path}`, undefined, headers);
      await until(() => node.group.held === 1);
      node.group.behaviour = 'commit';
      await node.group.run({ kind: 'delete-token', id });
      node.group.release();
      expect(seen(await answer)).toBe('401 unauthorized');
    },
  );
});
