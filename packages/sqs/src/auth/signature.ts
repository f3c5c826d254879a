// Parses AWS Signature Version 4 from the `Authorization` header or from a presigned query string.
import type { IncomingHttpHeaders } from 'node:http';
import { type AwsError, awsError } from '../errors.ts';

export const ALGORITHM = 'AWS4-HMAC-SHA256';

export const REMEDY = 'Sign the request with credentials from "rrmq token create --access-key".';

/** How far a client's clock may differ from the leader's. AWS allows the same. */
const SKEW_MS_MAX = 15 * 60_000;
/** AWS limits the lifetime of a presigned URL to one week. */
const EXPIRES_S_MAX = 604_800;

const REGION = /^[\w-]{1,64}$/;
const TIMESTAMP = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/;

/** What a request claims about its signature. Nothing in it has been verified. */
export interface Signature {
  readonly accessKeyId: string;
  /** The credential scope, such as `20260101/us-east-1/sqs/aws4_request`. */
  readonly scope: string;
  readonly region: string;
  /** The signing time, such as `20260101T120000Z`. */
  readonly timestamp: string;
  readonly signedAtMs: number;
  /** The lifetime of a presigned URL, if the URL states one. */
  readonly expiresMs: number | undefined;
  /** The names of the signed headers, sorted and without duplicates. */
  readonly headerNames: readonly string[];
  readonly value: string;
}

/** The decoded names and values of a query string. */
export type Query = readonly (readonly [name: string, value: string])[];

interface Fields {
  readonly credential: string;
  readonly signedHeaders: string;
  readonly value: string;
  readonly timestamp: string;
  readonly expires?: string | undefined;
}

const incomplete = (message: string): AwsError => awsError('IncompleteSignature', message);
export const mismatch = (message: string): AwsError => awsError('SignatureDoesNotMatch', message);

/** Quotes a value from the request in an error message. */
export const quoted = (text: string): string =>
  `'${text.slice(0, 200).replaceAll(/[^ -~]/g, '?')}'`;

/** Parses a request's signature. Throws an `AwsError` if the signature is missing or malformed. */
export function parseSignature(headers: IncomingHttpHeaders, query: Query): Signature {
  const { authorization } = headers;
  const fields = authorization === undefined ? inQuery(query) : inHeaders(authorization, headers);
  const { credential, signedHeaders, value, timestamp, expires } = fields;
  const signedAtMs = parseTimestamp(timestamp);
  const headerNames = [...new Set(signedHeaders.split(';'))].toSorted();
  // `X-Amz-Target` selects the action, so an unsigned one would turn a signed request into a different request.
  for (const name of ['Host', 'X-Amz-Target']) {
    const key = name.toLowerCase();
    if (headers[key] !== undefined && !headerNames.includes(key))
      throw incomplete(`'${name}' must be a 'SignedHeader' in the AWS Authorization.`);
  }
  if (expires !== undefined && !(/^\d{1,6}$/.test(expires) && Number(expires) <= EXPIRES_S_MAX))
    throw incomplete(`X-Amz-Expires must be a number of seconds from 0 to ${EXPIRES_S_MAX}.`);
  const expiresMs = expires === undefined ? undefined : Number(expires) * 1000;
  const { accessKeyId, scope, region } = parseCredential(credential, timestamp);
  return { accessKeyId, scope, region, timestamp, signedAtMs, expiresMs, headerNames, value };
}

function inHeaders(authorization: string, headers: IncomingHttpHeaders): Fields {
  const [algorithm = '', ...pairs] = authorization.split(/[\s,]+/);
  checkAlgorithm(algorithm);
  const field = (name: string): string => {
    const pair = pairs.find((each) => each.startsWith(`${name}=`));
    if (pair === undefined) throw incomplete(`Authorization header requires '${name}' parameter.`);
    return pair.slice(name.length + 1);
  };
  return {
    credential: field('Credential'),
    signedHeaders: field('SignedHeaders'),
    value: field('Signature'),
    timestamp: headers['x-amz-date']?.toString() ?? timestampInDate(headers.date),
  };
}

function timestampInDate(date: string | undefined): string {
  if (date === undefined)
    throw incomplete(
      "Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' header.",
    );
  const ms = Date.parse(date);
  return Number.isNaN(ms) ? date : timestampOf(ms);
}

function inQuery(query: Query): Fields {
  const given = new Map(query);
  if (!given.has('X-Amz-Algorithm') && !given.has('X-Amz-Signature'))
    throw awsError(
      'MissingAuthenticationToken',
      `Request is missing Authentication Token. ${REMEDY}`,
    );
  const field = (name: string): string => {
    const value = given.get(name);
    if (value === undefined)
      throw incomplete(`AWS query-string parameters must include '${name}'.`);
    return value;
  };
  checkAlgorithm(field('X-Amz-Algorithm'));
  return {
    credential: field('X-Amz-Credential'),
    signedHeaders: field('X-Amz-SignedHeaders'),
    value: field('X-Amz-Signature'),
    timestamp: field('X-Amz-Date'),
    expires: given.get('X-Amz-Expires'),
  };
}

/** Checks the algorithm. The error does not repeat the given value, which could be a misplaced secret. */
function checkAlgorithm(algorithm: string): void {
  if (algorithm !== ALGORITHM)
    throw incomplete(`Unsupported AWS 'algorithm'. Sign the request with ${ALGORITHM}.`);
}

function parseCredential(
  credential: string,
  timestamp: string,
): Pick<Signature, 'accessKeyId' | 'scope' | 'region'> {
  const parts = credential.split('/');
  const [accessKeyId = '', day = '', region = '', service, terminator = ''] = parts;
  if (parts.length !== 5)
    throw incomplete(
      'Credential must have exactly 5 slash-delimited elements, e.g. keyid/date/region/service/term.',
    );
  if (day !== timestamp.slice(0, 8))
    throw mismatch(
      `Date in Credential scope does not match YYYYMMDD from ISO-8601 version of date from HTTP: ${quoted(day)} != '${timestamp.slice(0, 8)}', from '${timestamp}'.`,
    );
  if (!REGION.test(region))
    throw mismatch(`Credential should be scoped to a valid region, not ${quoted(region)}.`);
  if (service !== 'sqs' && service !== 'sns')
    throw mismatch("Credential should be scoped to correct service: 'sqs' or 'sns'.");
  if (terminator !== 'aws4_request')
    throw mismatch(
      `Credential should be scoped with a valid terminator: 'aws4_request', not ${quoted(terminator)}.`,
    );
  return { accessKeyId, scope: credential.slice(accessKeyId.length + 1), region };
}

function parseTimestamp(timestamp: string): number {
  const iso = timestamp.replace(TIMESTAMP, '$1-$2-$3T$4:$5:$6Z');
  const ms = iso === timestamp ? Number.NaN : Date.parse(iso);
  if (Number.isNaN(ms))
    throw incomplete(`Date must be in ISO-8601 'basic format'. Got ${quoted(timestamp)}.`);
  return ms;
}

const timestampOf = (ms: number): string =>
  new Date(ms).toISOString().replaceAll(/[-:]|\.\d+/g, '');

/** Throws if a signature has expired or is dated in the future. AWS SDKs correct their clocks after these errors. */
export function checkTime({ timestamp, signedAtMs, expiresMs }: Signature, nowMs: number): void {
  const earliestMs = nowMs - (expiresMs ?? SKEW_MS_MAX);
  if (signedAtMs < earliestMs) {
    const lifetime = expiresMs === undefined ? '15 min.' : `${expiresMs / 1000} sec.`;
    throw mismatch(
      `Signature expired: ${timestamp} is now earlier than ${timestampOf(earliestMs)} (${timestampOf(nowMs)} - ${lifetime})`,
    );
  }
  if (signedAtMs > nowMs + SKEW_MS_MAX)
    throw mismatch(
      `Signature not yet current: ${timestamp} is still later than ${timestampOf(nowMs + SKEW_MS_MAX)} (${timestampOf(nowMs)} + 15 min.)`,
    );
}

/** Returns the region that a request was signed for, without validating the signature. */
export function claimedRegion(
  authorization: string | undefined,
  target: string,
): string | undefined {
  return /Credential=[^/&=]*?(?:\/|%2F)\d{8}(?:\/|%2F)([\w-]{1,64})[/%]/.exec(
    authorization ?? target,
  )?.[1];
}
