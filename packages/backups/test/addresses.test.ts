import { ListObjectsV2Command } from '@aws-sdk/client-s3';
import { describe, expect, it } from '@jest/globals';
import { getEndpointFromInstructions } from '@smithy/core/endpoints';
import { formatBackupName, parseBackupName } from '../src/backup-names.ts';
import { parseS3Url } from '../src/s3-address.ts';
import { createClient } from '../src/s3-settings.ts';
import { toOptions } from './support/folders.ts';

const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret\n' };

describe('the name of an automatic backup', () => {
  const name = 'rrmq-2027-01-02T03-04-05.006Z-cce2a6c12e42c2260b68c50aa1a782b8-2-17.backup';

  it('records its time, history and number', () => {
    const backup = {
      atMs: Date.parse('2027-01-02T03:04:05.006Z'),
      history: 'cce2a6c12e42c2260b68c50aa1a782b8-2',
      number: 17,
    };
    expect(formatBackupName(backup)).toBe(name);
    expect(parseBackupName(name)).toEqual(backup);
  });

  it.each([`${name}.partial`, `keep-${name}`, name.replace('-01-', '-13-'), 'rrmq-12.backup'])(
    'is not %s',
    (other) => expect(parseBackupName(other)).toBeUndefined(),
  );
});

describe('the address of a bucket', () => {
  const custom = { AWS_ENDPOINT_URL: 'https://store.example/' };

  // The SDK's rules are a pure function, so this test sends no request.
  it.each([
    ['jobs', {}, 'https://jobs.s3.us-east-1.amazonaws.com/'],
    ['my.jobs', { AWS_DEFAULT_REGION: 'eu-west-1' }, 'https://s3.eu-west-1.amazonaws.com/my.jobs'],
    ['jobs', { AWS_REGION: 'cn-north-1' }, 'https://jobs.s3.cn-north-1.amazonaws.com.cn/'],
    ['jobs', { AWS_REGION: 'eusc-de-east-1' }, 'https://jobs.s3.eusc-de-east-1.amazonaws.eu/'],
    ['jobs', custom, 'https://store.example/jobs'],
    ['jobs', { ...custom, AWS_S3_FORCE_PATH_STYLE: 'false' }, 'https://jobs.store.example/'],
    ['jobs', { ...custom, AWS_ENDPOINT_URL_S3: 'http://[::1]:9/s3' }, 'http://[::1]:9/s3/jobs'],
  ])('%s with %j is %s', async (Bucket, variables, url) => {
    const { config } = createClient(toOptions({ ...KEYS, ...variables }));
    config.serviceConfiguredEndpoint = () => Promise.resolve(undefined);
    const endpoint = await getEndpointFromInstructions({ Bucket }, ListObjectsV2Command, {
      ...config,
    });
    expect(endpoint.url.href).toBe(url);
    expect(await config.credentials()).toMatchObject({ secretAccessKey: 'secret' });
  });

  it.each([
    ['AWS_SECRET_ACCESS_KEY', ''],
    ['AWS_REGION', 'evil.example/'],
    ['AWS_ENDPOINT_URL', 'store.example:9000'],
    ['AWS_ENDPOINT_URL', 'https://id:secret@store.example'],
  ])('is refused with %s=%s', (name, value) => {
    expect(() => createClient(toOptions({ ...KEYS, [name]: value }))).toThrow(name);
  });

  it.each(['s3://', 's3://id:secret@jobs/a', 's3://jobs/../other', 's3://jobs//a'])(
    'cannot be %s',
    (url) => expect(() => parseS3Url(url)).toThrow(/^(?!.*secret).*S3 URL/),
  );
});
