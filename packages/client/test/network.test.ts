import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { testCertificate as cert, testKey as key } from '@rrmq/test-support/test-certificate';
import { type NetworkOptions, parseNetwork } from '../src/platform/network.ts';
import { ProxyRouter } from '../src/platform/proxy-router.ts';
import { errorOf, useFixture } from './support/fixture.ts';

const fixture = useFixture();
const [A, B] = ['http://a.test:1', 'http://b.test:2'];
const ON = { NODE_USE_ENV_PROXY: '1', HTTP_PROXY: A };

function select(
  env: NodeJS.ProcessEnv,
  url: string,
  options: NetworkOptions = {},
): string | undefined {
  jest.replaceProperty(process, 'env', env);
  return new ProxyRouter(parseNetwork(options), { keepAlive: false }).select(new URL(url))?.origin;
}

afterEach(() => void jest.restoreAllMocks());

describe('the network options', () => {
  it.each<[NodeJS.ProcessEnv, NetworkOptions, string, string | undefined]>([
    [{ HTTP_PROXY: A }, {}, 'http', undefined],
    [{ HTTP_PROXY: 'a.test:1' }, { proxy: true }, 'http', A],
    [{ HTTP_PROXY: A, NODE_OPTIONS: '--use-env-proxy' }, {}, 'http', A],
    [{ ...ON, NODE_OPTIONS: '--no-use-env-proxy' }, {}, 'http', undefined],
    [{ ...ON, http_proxy: B }, {}, 'http', B],
    [ON, {}, 'https', undefined],
    [{ ...ON, HTTPS_PROXY: B }, {}, 'https', B],
    [ON, { proxy: false }, 'http', undefined],
    [{ ...ON, NO_PROXY: '*' }, { proxy: B }, 'http', B],
  ])('with %j and %j send %s through %s', (env, options, scheme, proxy) => {
    expect(select(env, `${scheme}://queue.test`, options)).toBe(proxy);
  });

  it.each([
    ['*', 'q.test', true],
    ['other, Q.test', 'q.test', true],
    ['.q.test', 'a.q.test', true],
    ['*.q.test', 'a.q.test', true],
    ['q.test', 'myq.test', false],
    ['q.test:80', 'q.test', true],
    ['q.test:80', 'q.test:7001', false],
    ['::1', '[::1]:7001', true],
    ['[::1]:7001', '[::1]:7001', true],
    ['10.0.0.1-10.0.0.9', '10.0.0.9', true],
    ['10.0.0.1-10.0.0.9', '10.0.0.10', false],
    ['10.0.0.0/8', '10.1.2.3', true],
    ['10.0.0.0/99,2.3', '10.1.2.3', false],
  ])('with NO_PROXY=%s reach %s directly: %s', (NO_PROXY, host, isDirect) => {
    expect(select({ ...ON, NO_PROXY }, `http://${host}`)).toBe(isDirect ? undefined : A);
  });

  it.each<[string, NetworkOptions]>([
    ['proxy must be', { proxy: 'socks5://a.test:1' }],
    ['Percent-encode', { proxy: 'http://user:12#34@a.test:1' }],
    ['both cert and key', { cert }],
    ['cert must contain', { cert: key, key }],
    ['private key of cert', { cert, key: cert }],
  ])('are rejected with "%s"', (text, options) => {
    expect(() => fixture().connect(options)).toThrow(text);
  });
});

it('nock intercepts or blocks the requests of a client that is already connected', async () => {
  const {
    topics,
    urls: [url = ''],
  } = fixture().cluster;
  topics.set('t', []);
  const topic = fixture().connect({}, url).topic('t');
  await topic.publish('real');
  const { default: nock } = await import('nock');
  try {
    nock.disableNetConnect();
    nock(url)
      .post('/v1/topics/t/messages')
      .reply(201, { messages: [{ id: '9-9', sequence: 9, duplicate: false }] });
    expect((await topic.publish('mocked')).id).toBe('9-9');
    nock.cleanAll();
    expect((await errorOf(topic.publish('blocked', { timeoutMs: 300 }))).retryable).toBe(true);
    await fixture().close();
  } finally {
    nock.restore();
  }
  expect(topics.get('t')).toEqual(['real']);
});
