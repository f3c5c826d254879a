import { X509Certificate } from 'node:crypto';
import { readPemBlocks } from '@rrmq/contract/internal';
import type { NodeInfo } from '@rrmq/http-server';

type Chain = ReturnType<NonNullable<NodeInfo['certificates']>>;

interface CertificateFiles {
  readonly cert: string;
  readonly ca: string;
}

/**
 * Returns the validity periods of a node's certificate and of its issuers, in that order. Other CAs
 * in the files, such as one that has been replaced, are left out.
 */
export function readChain(files: CertificateFiles | undefined): Chain {
  if (files === undefined) return [];
  const [own, ...intermediates] = parseCertificates(files.cert);
  // Like OpenSSL, prefer a trusted issuer to a cross-signed one that the node presents.
  const issuers = [...sortByExpiry(parseCertificates(files.ca)), ...sortByExpiry(intermediates)];
  const chain: X509Certificate[] = [];
  for (
    let next = own;
    next !== undefined && !chain.includes(next);
    next = findIssuer(next, issuers)
  )
    chain.push(next);
  return chain.map(({ validFrom, validTo }) => ({
    validFromMs: Date.parse(validFrom),
    validToMs: Date.parse(validTo),
  }));
}

/** Returns the period in which the whole chain is valid. */
export function readValidity(files: CertificateFiles | undefined): Chain[number] {
  const chain = readChain(files);
  return {
    validFromMs: Math.max(...chain.map(({ validFromMs }) => validFromMs)),
    validToMs: Math.min(...chain.map(({ validToMs }) => validToMs)),
  };
}

const parseCertificates = (pem: string): X509Certificate[] =>
  readPemBlocks(pem, 'CERTIFICATE').map((block) => new X509Certificate(block));

/** Puts the latest expiry first, because a CA that was renewed with its key can appear twice. */
const sortByExpiry = (certificates: readonly X509Certificate[]): X509Certificate[] =>
  certificates.toSorted((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo));

function findIssuer(
  certificate: X509Certificate,
  issuers: readonly X509Certificate[],
): X509Certificate | undefined {
  const hasSigned = (issuer: X509Certificate): boolean =>
    issuer.subject === certificate.issuer && certificate.verify(issuer.publicKey);
  return hasSigned(certificate) ? undefined : issuers.find(hasSigned);
}
