// The AWS SDK takes any response with status 200 for a result, even the welcome page of a proxy.
// An upload would then count as complete, and a bucket as empty.
import type { S3Client } from '@aws-sdk/client-s3';
import type { HttpResponse } from '@smithy/core/protocols';
import { ConnectionError } from './s3-transport.ts';

export const NOT_S3 = 'the response is not that of an S3 store. Check AWS_ENDPOINT_URL';

/** Some stores give the root element another name, so one of the fields is enough. */
interface ResultShape {
  readonly root: string;
  readonly fields: readonly string[];
}

const COMPLETION = 'CompleteMultipartUploadCommand';

const SHAPES: Readonly<Record<string, ResultShape>> = {
  ListObjectsV2Command: {
    root: 'ListBucket',
    fields: ['Contents', 'IsTruncated', 'KeyCount', 'Name'],
  },
  ListMultipartUploadsCommand: {
    root: 'ListMultipartUploads',
    fields: ['Uploads', 'IsTruncated', 'Bucket'],
  },
  CreateMultipartUploadCommand: { root: 'InitiateMultipartUpload', fields: ['UploadId'] },
  [COMPLETION]: { root: 'CompleteMultipartUpload', fields: ['ETag', 'Key', 'Location', 'Bucket'] },
};

/** The SDK reads this as false, which would silently end a listing. */
const PADDED_TRUE = /<IsTruncated>(?:\s+true|true\s)/i;

/** Makes a client reject each successful response that is not the result of its command. */
export function requireResults(client: S3Client): void {
  client.middlewareStack.add(
    (next, { commandName = '' }) =>
      async (args) => {
        const shape = SHAPES[commandName];
        if (shape === undefined) return next(args);
        const result = await next(args).catch((error: unknown) => {
          const { name, $response } = error as Error & { $response?: HttpResponse };
          const isUnparsable = $response !== undefined && $response.statusCode < 300;
          // The SDK makes up this error for an empty response.
          const isEmpty = $response === undefined && name === 'InternalError';
          if (!isUnparsable && !isEmpty) throw error;
        });
        if (result !== undefined && hasShape(result, shape)) return result;
        if (commandName !== COMPLETION) throw new Error(NOT_S3);
        throw new ConnectionError(
          'the store did not confirm that the upload is complete',
          'broken',
        );
      },
    { step: 'deserialize', priority: 'high' },
  );
}

function hasShape(
  { response, output = {} }: { readonly response: unknown; readonly output?: object },
  { root, fields }: ResultShape,
): boolean {
  const text = new TextDecoder().decode((response as HttpResponse).body as Uint8Array);
  if (PADDED_TRUE.test(text)) return false;
  const rootName = /<([^\s/>?!]+)/.exec(text)?.[1] ?? '';
  return (
    rootName.startsWith(root) || fields.some((name) => Reflect.get(output, name) !== undefined)
  );
}
