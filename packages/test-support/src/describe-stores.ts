import { describe } from '@jest/globals';
import { type S3Store, hasS3Store } from './s3-stores.ts';

/** Defines the same tests for each store. Skips the stores whose programs are not on the `PATH`. */
export function describeStores(
  title: string,
  stores: readonly S3Store[],
  define: (store: S3Store) => void,
): void {
  for (const store of stores)
    (hasS3Store(store) ? describe : describe.skip)(`${title} (${store})`, () => define(store));
}
