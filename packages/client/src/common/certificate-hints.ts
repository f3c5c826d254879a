import { codeOf } from '@rrmq/contract/internal';

/** Advice for certificate errors that the `ca` option cannot fix, by Node.js error code. */
const HINTS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'Renew the certificate, or check the system clock.',
  CERT_NOT_YET_VALID: 'Check the system clock.',
  CERT_REVOKED: 'Replace the certificate.',
  ERR_TLS_CERT_ALTNAME_INVALID: 'Connect using a host name that the certificate lists.',
  HOSTNAME_MISMATCH: 'Connect using a host name that the certificate lists.',
};

/** Returns the advice for an error with this code and cause, if a certificate is at fault. */
export function findCertificateHint(code: string, cause: unknown): string | undefined {
  const isUntrusted = code === 'untrusted-certificate';
  return (
    HINTS[codeOf(cause) ?? ''] ??
    (isUntrusted ? 'Pass the certificate of the issuing CA to connect() as ca.' : undefined)
  );
}
