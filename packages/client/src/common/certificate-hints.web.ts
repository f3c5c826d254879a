/** Returns `undefined`, because `fetch` does not report why a TLS handshake failed. */
export const findCertificateHint = (): undefined => undefined;
