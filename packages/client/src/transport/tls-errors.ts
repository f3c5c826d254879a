import {
  amended,
  asSentence,
  RrmqError,
  type RrmqErrorCode,
  plainCause,
  reasonOf,
} from '../common/error.ts';

/** Node.js error codes for a server certificate that fails verification. */
const CERTIFICATE_CODES: ReadonlySet<string> = new Set([
  'CERT_CHAIN_TOO_LONG',
  'CERT_HAS_EXPIRED',
  'CERT_NOT_YET_VALID',
  'CERT_REJECTED',
  'CERT_REVOKED',
  'CERT_SIGNATURE_FAILURE',
  'CERT_UNTRUSTED',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'ERR_TLS_CERT_ALTNAME_INVALID',
  'HOSTNAME_MISMATCH',
  'INVALID_CA',
  'INVALID_PURPOSE',
  'PATH_LENGTH_EXCEEDED',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]);

/** Matches the errors that OpenSSL reports when the server does not respond with TLS. */
const NO_TLS = /wrong.version.number|packet.length.too.long|http.request/i;

/**
 * Returns a non-retryable error if `cause` is an untrusted certificate or a port without TLS. Returns `undefined` for
 * any other cause.
 */
export function handshakeFailure(cause: unknown, url: string): RrmqError | undefined {
  if (!(cause instanceof Error) || !('code' in cause)) return undefined;
  const code = String(cause.code);
  if (CERTIFICATE_CODES.has(code)) {
    const text = `The TLS certificate of ${url} is not trusted: ${asSentence(reasonOf(cause))}`;
    return failure('untrusted-certificate', text, { url, cause });
  }
  const isTls = code === 'EPROTO' || code.startsWith('ERR_SSL_');
  if (!isTls || !NO_TLS.test(cause.message)) return undefined;
  const text = `Cannot connect to ${url} because that port does not use TLS. Change the URL to http://.`;
  return failure('wrong-scheme', text, { url, cause });
}

/**
 * Makes a certificate error retryable, and returns other errors unchanged. For a client that has
 * connected before, a bad certificate is an outage that ends when the certificate is replaced.
 */
export function allowCertificateRetry(error: RrmqError): RrmqError {
  if (error.code !== 'untrusted-certificate') return error;
  return amended(error, error.reason, { retryable: true });
}

/** Returns whether an error is a TLS failure that requires a configuration change. */
export function isHandshakeFailure(reason: unknown): reason is RrmqError {
  if (!(reason instanceof RrmqError)) return false;
  return reason.code === 'untrusted-certificate' || reason.code === 'wrong-scheme';
}

/**
 * Adds a suggestion to use `https://` if a plain HTTP status request was disconnected without a response. That is how a
 * TLS port behaves. The outcome becomes `none` because a status request changes nothing. Other errors are returned
 * unchanged.
 */
export function explainHangUp(error: RrmqError): RrmqError {
  const { code, url = '', cause } = error;
  const isHangUp = cause instanceof Error && cause.message === 'socket hang up';
  if (code !== 'connection-lost' || !isHangUp || !url.startsWith('http:')) return error;
  const text = `${url} closed the connection without responding. If that port uses TLS, change the URL to https://.`;
  const details = { code: 'unreachable', outcome: 'none', retryable: true, url, cause } as const;
  return new RrmqError(text, details);
}

function failure(
  code: RrmqErrorCode,
  text: string,
  { url, cause }: { readonly url: string; readonly cause: unknown },
): RrmqError {
  const details = { code, outcome: 'none', retryable: false, url } as const;
  return new RrmqError(text, { ...details, cause: plainCause(cause) });
}
