/**
 * Copies the default CA certificates from one thread to another. `--use-system-ca` and
 * `tls.setDefaultCACertificates` apply only to one thread. Older versions of Node.js lack these
 * functions, and trust the same CAs in every thread.
 */

interface CertificateFunctions {
  getCACertificates?(type: 'default'): readonly string[];
  setDefaultCACertificates?(certificates: readonly string[]): void;
}

// An import would offer only the functions of the Node.js version that built the SDK.
const loadTls = (): CertificateFunctions =>
  process.getBuiltinModule('node:tls') as CertificateFunctions;

interface DenoGlobal {
  readonly permissions: { querySync(permission: object): { readonly state: string } };
}

/** Returns the CA certificates that this thread trusts by default, in PEM format. */
export function getDefaultCertificates(): readonly string[] | undefined {
  // Deno would prompt for this permission.
  const { Deno } = globalThis as { Deno?: DenoGlobal };
  if (Deno && Deno.permissions.querySync({ name: 'sys' }).state !== 'granted') return undefined;
  return loadTls().getCACertificates?.('default');
}

export const areSameCertificates = (one: readonly string[], other: readonly string[]): boolean =>
  one === other || (one.length === other.length && one.every((pem, index) => pem === other[index]));

/** Makes this thread trust the certificates that `getDefaultCertificates` returned in another thread. */
export function adoptDefaultCertificates(certificates: readonly string[]): void {
  // The list omits OpenSSL's store, which `--use-openssl-ca` selects. Setting an equal list would drop that store.
  if (areSameCertificates(certificates, getDefaultCertificates() ?? [])) return;
  loadTls().setDefaultCACertificates?.(certificates);
}
