import { Readable } from 'node:stream';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { expect, it } from '@jest/globals';
import { describeStores } from '@rrmq/test-support/describe-stores';
import { S3Server } from '@rrmq/test-support/s3-server';
import type { HttpRequest } from '@smithy/core/protocols';
import { openS3Folder } from '../../src/index.ts';
import { createClient } from '../../src/s3-settings.ts';
import { MIB, toOptions } from '../support/folders.ts';
import { defineStoreTests } from '../support/store-tests.ts';

describeStores('a folder in S3', ['MinIO', 'rclone'], defineStoreTests);

describeStores('a bucket with a quota', ['MinIO'], (store) => {
  it('reports the quota as the reason why an upload fails', async () => {
    await using s3 = await S3Server.start(store);
    // The paths of MinIO's admin API look like the keys of a bucket named "minio".
    const Body = JSON.stringify({ quota: MIB, size: MIB, quotatype: 'hard' });
    const command = new PutObjectCommand({
      Bucket: 'minio',
      Key: 'admin/v3/set-bucket-quota',
      Body,
    });
    command.middlewareStack.add(
      (next) => (args) => {
        (args.request as HttpRequest).query = { bucket: 'backups' };
        return next(args);
      },
      { step: 'build' },
    );
    await createClient(toOptions(s3.env())).send(command);
    const folder = await openS3Folder('s3://backups', toOptions(s3.env()));
    for (let count = 0; count < 10; count += 1) {
      const written = folder.write('a', Readable.from([Buffer.alloc(9 * MIB)]));
      await expect(written).rejects.toThrow('Bucket quota exceeded');
    }
  });
});
