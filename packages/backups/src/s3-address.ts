// Turns an `s3://` URL and the `AWS_*` variables into the address and the credentials of a bucket.
import { LocationError } from './location.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

export interface BucketAccess {
  /** The URL of the bucket, without a trailing slash. */
  readonly url: string;
  readonly region: string;
  readonly credentials: {
    readonly accessKeyId: string;
    readonly secretAccessKey: string;
    readonly sessionToken?: string;
  };
}

export const isS3Url = (text: string): boolean => /^s3:\/\//i.test(text);

/** Splits a URL as the AWS CLI does, without decoding it. An error never repeats the URL. */
export function parseS3Url(text: string): { bucket: string; key: string } {
  const [bucket = '', ...segments] = text.slice('s3://'.length).split('/');
  if (!/^\w[\w.-]{0,254}$/.test(bucket)) {
    throw new LocationError(
      'An S3 URL must have the form s3://bucket/path. Set the endpoint and the credentials with the AWS_* environment variables.',
    );
  }
  // HTTP clients and some stores would resolve these segments to another key.
  if (segments.includes('.') || segments.includes('..') || segments.slice(0, -1).includes(''))
    throw new LocationError('The path of an S3 URL cannot have empty, "." or ".." segments.');
  return { bucket, key: segments.join('/') };
}

export function resolveBucket(bucket: string, environment: Environment): BucketAccess {
  // A value from a secret file often ends with a line break.
  const read = (name: string): string | undefined => environment[name]?.trim() || undefined;
  const accessKeyId = read('AWS_ACCESS_KEY_ID');
  const secretAccessKey = read('AWS_SECRET_ACCESS_KEY');
  if (accessKeyId === undefined || secretAccessKey === undefined) {
    throw new LocationError(
      'S3 needs the environment variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Profiles and instance roles are not supported.',
    );
  }
  const region = read('AWS_REGION') ?? read('AWS_DEFAULT_REGION') ?? 'us-east-1';
  if (!/^[\w-]+$/.test(region))
    throw new LocationError('AWS_REGION must be the name of a region, such as us-east-1.');
  const custom = read('AWS_ENDPOINT_URL_S3') ?? read('AWS_ENDPOINT_URL');
  const domain = region.startsWith('cn-') ? 'amazonaws.com.cn' : 'amazonaws.com';
  const { protocol, host, pathname } = parseEndpoint(custom ?? `https://s3.${region}.${domain}`);
  const base = host + pathname.replace(/\/$/, '');
  const forced = read('AWS_S3_FORCE_PATH_STYLE')?.toLowerCase();
  // Amazon's certificate does not cover a host name with a bucket that contains dots.
  const prefersPath = custom !== undefined || !/^[\da-z-]+$/.test(bucket);
  const usesPath = forced === undefined ? prefersPath : forced !== 'false' && forced !== '0';
  const url = `${protocol}//${usesPath ? `${base}/${bucket}` : `${bucket}.${base}`}`;
  if (!URL.canParse(url))
    throw new LocationError('An endpoint with an IP address needs AWS_S3_FORCE_PATH_STYLE=true.');
  const sessionToken = read('AWS_SESSION_TOKEN');
  const credentials = { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
  return { url, region, credentials };
}

function parseEndpoint(text: string): URL {
  if (/^https?:\/\/[^@]+$/i.test(text) && URL.canParse(text)) return new URL(text);
  throw new LocationError(
    'AWS_ENDPOINT_URL must start with https:// or http://, and cannot contain credentials.',
  );
}
