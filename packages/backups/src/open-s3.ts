// Loads the AWS SDK only when a program needs it.
import { LocationError } from './location.ts';
import { parseS3Url } from './s3-address.ts';
import type { S3Folder } from './s3-folder.ts';
import type { S3Options } from './s3-settings.ts';

export async function openS3Folder(url: string, options: S3Options): Promise<S3Folder> {
  const { bucket, key } = parseS3Url(url);
  const prefix = key === '' || key.endsWith('/') ? key : `${key}/`;
  const loaded = await import('./s3-folder.ts');
  return new loaded.S3Folder(bucket, prefix, options);
}

/** Opens the folder of the file at `url`, and returns it with the name of that file. */
export async function openS3File(
  url: string,
  options: S3Options,
): Promise<{ folder: S3Folder; name: string }> {
  const { key } = parseS3Url(url);
  const name = key.slice(key.lastIndexOf('/') + 1);
  if (name === '') throw new LocationError('The URL must end with the name of a backup.');
  return { folder: await openS3Folder(url.slice(0, -name.length), options), name };
}
