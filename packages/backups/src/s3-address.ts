import { LocationError } from './location.ts';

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
