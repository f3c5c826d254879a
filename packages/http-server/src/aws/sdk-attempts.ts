// Reads the headers with which an AWS SDK relates the attempts of one call. Their names differ between SDKs and releases.
import type { IncomingHttpHeaders } from 'node:http';

/** Returns the ID that all attempts of a call share. The SDKs for PHP and Android have used the prefix `aws`. */
export const readInvocationId = (headers: IncomingHttpHeaders): string | undefined =>
  String(headers['amz-sdk-invocation-id'] || headers['aws-sdk-invocation-id'] || '') || undefined;

/** Returns whether the SDK has marked a request as a retry. */
export function isSdkRetry(headers: IncomingHttpHeaders): boolean {
  const attempt = /\battempt=(\d+)/.exec(String(headers['amz-sdk-request']))?.[1];
  // The older headers begin with the number of retries, as in `1/100`. The SDKs for Java have used the first name.
  const retries = /^\d+/.exec(String(headers['amz-sdk-retry'] ?? headers['aws-sdk-retry']))?.[0];
  return Number(attempt) > 1 || Number(retries) > 0;
}
