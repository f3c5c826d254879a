import { describe, expect, it } from '@jest/globals';
import { NodeFailure } from '../src/process/node-failure.ts';
import { type SettingSources, resolveSettings, unknownKeys } from '../src/settings/settings.ts';

const resolve = (sources: Partial<SettingSources>) =>
  resolveSettings({
    flags: {},
    environment: {},
    file: {},
    filePath: 'c.json',
    isTerminal: false,
    ...sources,
  });

function failureOf(sources: Partial<SettingSources>): NodeFailure {
  try {
    resolve(sources);
  } catch (error) {
    if (error instanceof NodeFailure) return error;
  }
  throw new Error('these settings were taken');
}

describe('settings', () => {
  it('all have defaults', () => {
    expect(resolve({})).toEqual({
      dataDir: undefined,
      logLevel: 'info',
      logFormat: 'json',
      heartbeatMs: 50,
      memoryBytes: expect.any(Number),
      keepLogBytes: 268_435_456,
      reserveBytes: 67_108_864,
      reclaimAfterMs: 30_000,
      checkIntervalMs: 86_400_000,
      backupIntervalMs: 3_600_000,
      backupKeep: 48,
      backupKeepDays: 14,
      alertFormat: 'slack',
      electionTimeoutMs: 300,
      allowOrigin: [],
    });
  });

  it.each([
    ['--require-tokens', { flags: { requireTokens: true } }],
    ['RRMQ_REQUIRE_TOKENS', { environment: { RRMQ_REQUIRE_TOKENS: 'true' } }],
    ['requireTokens in c.json', { file: { requireTokens: true } }],
  ])('%s needs an admin token', (source, given: Partial<SettingSources>) => {
    expect(failureOf(given)).toMatchObject({
      message: expect.stringContaining(`${source} requires an admin token`),
      exitCode: 2,
    });
    const environment = { ...given.environment, RRMQ_ADMIN_TOKEN_FILE: 'admin.token' };
    expect(resolve({ ...given, environment }).requireTokens).toBe(true);
  });

  it('keeps 14 daily backups, and waits longer for a leader with --peers or --join', () => {
    expect(resolve({})).toMatchObject({ backupKeepDays: 14, electionTimeoutMs: 300 });
    expect(resolve({ usesDiscovery: true }).electionTimeoutMs).toBe(1000);
  });

  it('RRMQ_REQUIRE_TOKENS=false needs no admin token', () => {
    expect(resolve({ environment: { RRMQ_REQUIRE_TOKENS: 'false' } }).requireTokens).toBe(false);
  });

  it.each(['hooks.example/secret', 'ftp://hooks.example/secret', 'https://hooks example/secret'])(
    'the invalid alert URL %s is rejected without being repeated',
    (url) => {
      expect(failureOf({ environment: { RRMQ_ALERT_URL: url } }).message).toBe(
        'Invalid value for RRMQ_ALERT_URL: expected a URL that starts with https:// or http://.',
      );
    },
  );

  it.each<Partial<SettingSources>>([
    { flags: { holdVersion: 'current' } },
    { environment: { RRMQ_HOLD_VERSION: 'current' } },
    { file: { holdVersion: 'current' } },
  ])('the current version can be held with %j', (sources) => {
    expect(resolve(sources).holdVersion).toBe('current');
  });

  it.each(['latest', '-1', '999'])('the held version %s is rejected', (holdVersion) => {
    const { message } = failureOf({ flags: { holdVersion } });
    expect(message).toMatch(/--hold-version: expected "current" or a version from 28 to \d+\.$/);
  });

  it.each<Partial<SettingSources>>([
    { flags: { holdVersion: '26' } },
    { environment: { RRMQ_HOLD_VERSION: '3' } },
    { file: { holdVersion: 24 } },
  ])('a hold below version 28 is rejected with advice in %j', (sources) => {
    expect(failureOf(sources)).toMatchObject({
      message: expect.stringMatching(/below cluster version 28\. Run "rrmq cluster finalize"/),
      exitCode: 2,
    });
  });

  it('the log format defaults to pretty on a terminal', () => {
    expect(resolve({ isTerminal: true }).logFormat).toBe('pretty');
  });

  it('a flag overrides the environment, which overrides the file', () => {
    const file = { dataDir: 'file', heartbeatMs: 20, logLevel: 'warn' };
    const environment = { RRMQ_DATA_DIR: 'environment', RRMQ_HEARTBEAT_MS: '30' };
    const flags = { dataDir: 'flag' };
    expect(resolve({ file, environment, flags })).toMatchObject({
      dataDir: 'flag',
      heartbeatMs: 30,
      logLevel: 'warn',
    });
  });

  it('a host has up to two ports, and an IPv6 address needs brackets only with a port', () => {
    const environment = { RRMQ_LISTEN: '::, [::1]:8001,MQ-1:8001:9001', RRMQ_PATH_PREFIX: '/a/b/' };
    expect(resolve({ environment })).toMatchObject({
      listen: [
        { ip: '::' },
        { ip: '::1', port: 8001 },
        { ip: 'mq-1', port: 8001, internalPort: 9001 },
      ],
      pathPrefix: '/a/b',
    });
  });

  it.each([
    [{ listen: 'a:70000' }, 'expected host[:port[:peer-port]]'],
    [{ peers: 'http://a:7001' }, 'expected host[:port[:peer-port]]'],
    [{ peers: 'a,b,a:7001' }, 'the same address is listed twice'],
    [{ advertise: '0.0.0.0' }, 'cannot connect to a wildcard address'],
    [{ peers: 'a,b', expect: '3' }, '--expect requires --peers to be a single DNS name'],
    [{ dropAfterMs: '5000' }, '--drop-after-ms requires --peers'],
    [{ joinOnly: true }, '--join-only requires --peers'],
    [{ forceBootstrap: true }, '--force-bootstrap requires --peers'],
    [{ peers: 'a', joinOnly: 'maybe' }, 'expected true or false'],
    [{ peers: 'a', forceBootstrap: true, joinOnly: true }, 'cannot be combined with --join-only'],
    [{ pathPrefix: 'queue' }, 'expected a path'],
    [{ pathPrefix: '/v1/mq' }, 'conflicts with a built-in path'],
    [{ hostNames: 'a:80' }, 'without a port'],
  ])('%j is rejected', (flags, words) => {
    expect(failureOf({ flags }).message).toContain(words);
  });

  it('a switch can be turned on or off with a variable', () => {
    const environment = { RRMQ_PEERS: 'a', RRMQ_JOIN_ONLY: 'true', RRMQ_FORCE_BOOTSTRAP: '0' };
    expect(resolve({ environment })).toMatchObject({ joinOnly: true, forceBootstrap: false });
  });

  it('an empty variable counts as unset', () => {
    expect(resolve({ environment: { RRMQ_LOG_LEVEL: '' } }).logLevel).toBe('info');
  });

  it.each<[string, Partial<SettingSources>, string]>([
    [
      'flag',
      { flags: { heartbeatMs: '5x' } },
      '"5x" for --heartbeat-ms: expected an integer from 5 to 10000.',
    ],
    ['variable', { environment: { RRMQ_LOG_FORMAT: 'xml' } }, '"xml" for RRMQ_LOG_FORMAT'],
    ['key', { file: { electionTimeoutMs: null } }, 'null for electionTimeoutMs in c.json'],
    ['number', { file: { heartbeatMs: 1 } }, '1 for heartbeatMs in c.json'],
    [
      'pair',
      { flags: { heartbeatMs: '200' } },
      'must be at least twice the heartbeat interval (200 ms)',
    ],
  ])('an invalid %s is named in the error', (_, sources, words) => {
    expect(() => resolve(sources)).toThrow(words);
  });

  const secret = 'a secret of sixteen and more';

  it('a secret comes from the environment or a dedicated file', () => {
    const environment = { RRMQ_CLUSTER_SECRET: secret };
    const flags = { adminTokenFile: '/run/token' };
    expect(resolve({ environment, flags })).toMatchObject({
      clusterSecret: { kind: 'text', text: secret, from: 'RRMQ_CLUSTER_SECRET' },
      adminToken: { kind: 'file', path: '/run/token', from: '--admin-token-file' },
    });
    const file = { clusterSecretFile: '/etc/secret' };
    expect(resolve({ file }).clusterSecret).toEqual({
      kind: 'file',
      path: '/etc/secret',
      from: 'clusterSecretFile in c.json',
      storedIn: 'config-file',
    });
    const remembered = { file: 'secret-files.json', files: file };
    expect(resolve({ remembered }).clusterSecret).toMatchObject({ storedIn: 'data-directory' });
  });

  it.each<[string, Partial<SettingSources>, string]>([
    [
      'on the command line',
      { flags: { clusterSecret: secret } },
      'cannot be set with --cluster-secret',
    ],
    [
      'in the config file',
      { file: { adminToken: secret } },
      'cannot be set with adminToken in c.json',
    ],
    [
      'twice',
      {
        environment: { RRMQ_CLUSTER_SECRET: secret },
        file: { clusterSecretFile: '/s' },
      },
      'RRMQ_CLUSTER_SECRET and clusterSecretFile in c.json cannot both be set',
    ],
  ])('a secret given %s is rejected without being printed', (_, sources, words) => {
    const failure = failureOf(sources);
    expect(failure.message).toContain(words);
    expect(`${failure.message} ${failure.hint}`).not.toContain(secret);
  });

  it('TLS is configured with three files', () => {
    const environment = { RRMQ_TLS_KEY: 'k', RRMQ_TLS_CA: 'a' };
    expect(resolve({ environment, flags: { tlsCert: 'c' } }).tls).toEqual({
      key: { path: 'k', from: 'RRMQ_TLS_KEY' },
      cert: { path: 'c', from: '--tls-cert' },
      ca: { path: 'a', from: 'RRMQ_TLS_CA' },
    });
  });

  it('an incomplete TLS configuration is rejected', () => {
    const { message } = failureOf({ flags: { tlsKey: 'k' }, file: { tlsCert: 'c' } });
    expect(message).toBe(
      'The TLS configuration is incomplete: found --tls-key and tlsCert in c.json, but not --tls-ca.',
    );
  });

  it('unknown keys are reported', () => {
    expect(unknownKeys({ dataDir: 'd', heartBeatMs: 1 })).toEqual(['heartBeatMs']);
  });
});
