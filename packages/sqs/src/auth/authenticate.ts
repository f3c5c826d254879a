import { createHmac, hash, timingSafeEqual } from 'node:crypto';
import type { AwsCall } from '@rrmq/http-server/internal';
import type { Caller } from '../context.ts';
import { AwsError, awsError } from '../errors.ts';
import { type SignedRequest, canonicalRequest, parseTarget } from './canonical-request.ts';
import {
  ALGORITHM,
  REMEDY,
  type Signature,
  checkTime,
  claimedRegion,
  mismatch,
  parseSignature,
  quoted,
} from './signature.ts';

/** Maximum number of cached signing keys per access key. A client needs one for each day, region and service. */
const SCOPES_MAX = 16;

const EXPIRED_TOKEN = {
  code: 'ExpiredToken',
  status: 403,
  type: 'com.amazon.coral.service#ExpiredTokenException',
};

interface Secret {
  readonly secret: string;
}

/** The signing keys of each access key, by credential scope. The guard replaces its access keys when tokens change. */
const signingKeys = new WeakMap<Secret, Map<string, Buffer>>();

/** Returns the caller's permissions. Throws an `AwsError` if the cluster does not accept the caller. */
export async function authenticate(call: AwsCall): Promise<Caller> {
  const { guard, request, target } = call;
  const { authorization } = request.headers;
  // AWS SDKs always sign, so signatures are ignored if this client needs no token.
  if (guard.needsToken(request) && !/^Bearer /i.test(authorization ?? '')) return verify(call);
  const verdict = await guard.authorizeAnyToken(request);
  if (!('detail' in verdict))
    return { grant: verdict, region: claimedRegion(authorization, target) };
  throw awsError(
    verdict.status === 503 ? 'ServiceUnavailable' : 'InvalidClientTokenId',
    verdict.detail,
  );
}

async function verify(call: AwsCall): Promise<Caller> {
  const { guard, request, body } = call;
  const { path, query } = parseTarget(call.target);
  const signature = parseSignature(request.headers, query);
  const { accessKeyId, region } = signature;
  checkTime(signature, Date.now());
  // A new leader may not have applied the entry that created the token yet.
  if (guard.accessKey(accessKeyId) === undefined) await call.confirm();
  const key = guard.accessKey(accessKeyId);
  if (key === undefined)
    throw awsError(
      'InvalidClientTokenId',
      `The security token included in the request is invalid. ${REMEDY}`,
    );
  if (!isSignedWith(key, signature, { request, path, query, body }))
    throw mismatch(
      `The request signature we calculated does not match the signature you provided. Check your AWS Secret Access Key and signing method. The node received the host ${quoted(request.headers.host ?? '')} and the path ${quoted(path)}, which a proxy must not change.`,
    );
  guard.rememberSigner(request, key);
  const grant = guard.authorize({ request, access: 'any-token' });
  if ('detail' in grant)
    throw new AwsError(EXPIRED_TOKEN, 'The security token included in the request is expired');
  return { grant, region, accessKeyId };
}

/** Returns whether a signature is the one that the secret gives for the request. The comparison takes constant time. */
export function isSignedWith(key: Secret, signature: Signature, request: SignedRequest): boolean {
  const { scope, timestamp, headerNames, value } = signature;
  if (!/^[\da-f]{64}$/.test(value)) return false;
  const cached = signingKeys.get(key)?.get(scope);
  const signingKey = cached ?? scope.split('/').reduce(hmac, Buffer.from(`AWS4${key.secret}`));
  const digest = hash('sha256', canonicalRequest(request, headerNames));
  const expected = hmac(signingKey, `${ALGORITHM}\n${timestamp}\n${scope}\n${digest}`);
  if (!timingSafeEqual(expected, Buffer.from(value, 'hex'))) return false;
  // Only valid signatures fill the cache, so a client without the secret cannot evict entries.
  if (cached === undefined) remember(key, scope, signingKey);
  return true;
}

const hmac = (key: Buffer, text: string): Buffer => createHmac('sha256', key).update(text).digest();

function remember(key: Secret, scope: string, signingKey: Buffer): void {
  const byScope = signingKeys.get(key) ?? new Map<string, Buffer>();
  if (byScope.size >= SCOPES_MAX) byScope.clear();
  signingKeys.set(key, byScope.set(scope, signingKey));
}
