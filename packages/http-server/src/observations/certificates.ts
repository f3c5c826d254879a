import type { Logger } from 'pino';
import { isDue } from '../access/renewal.ts';

const DAY_MS = 86_400_000;

export const RENEWAL_ADVICE =
  'Clients and peers cannot connect to a node with an expired certificate. Renew it and overwrite the TLS files, which the node reloads without a restart.';

/** The validity period of a certificate, in milliseconds since the Unix epoch. */
export interface CertificateReport {
  readonly validFromMs: number;
  readonly validToMs: number;
}

/** Reads the reports from the JSON of another node. */
export const toCertificateReports = (given: unknown): CertificateReport[] =>
  Array.isArray(given) ? given.filter(isReport) : [];

const isReport = (given: Partial<CertificateReport> | null): given is CertificateReport =>
  isTime(given?.validFromMs) && isTime(given?.validToMs);

const isTime = (ms: unknown): boolean =>
  typeof ms === 'number' && !Number.isNaN(new Date(ms).getTime());

interface Expiry {
  readonly severity: 'critical' | 'warning';
  readonly summary: string;
}

/** Describes the most urgent certificate in a node's chain, if any is due for renewal. */
export function findExpiry(
  node: number,
  chain: readonly CertificateReport[],
  nowMs: number,
): Expiry | undefined {
  const sorted = chain.toSorted((a, b) => a.validToMs - b.validToMs);
  for (const severity of ['critical', 'warning'] as const) {
    const due = sorted.find((each) => isDue(severity, each.validFromMs, each.validToMs, nowMs));
    if (due === undefined) continue;
    const subject = due === chain[0] ? 'The TLS certificate' : 'A CA certificate';
    const verb = due.validToMs > nowMs ? 'expires' : 'expired';
    const time = new Date(due.validToMs).toISOString();
    return { severity, summary: `${subject} of node ${node} ${verb} at ${time}.` };
  }
  return undefined;
}

/** Logs an expiry when it appears or changes, and then once a day. */
export class ExpiryLog {
  readonly #log: Logger;
  #logged: Expiry | undefined;
  #loggedAtMs = 0;

  constructor(log: Logger) {
    this.#log = log;
  }

  observe(expiry: Expiry | undefined, nowMs: number): void {
    if (expiry === undefined) return;
    const { severity, summary } = expiry;
    const isKnown = severity === this.#logged?.severity && summary === this.#logged.summary;
    if (isKnown && nowMs - this.#loggedAtMs < DAY_MS) return;
    this.#logged = expiry;
    this.#loggedAtMs = nowMs;
    const level = severity === 'critical' ? 'error' : 'warn';
    this.#log[level]({ event: 'certificate-expiring' }, `${summary} ${RENEWAL_ADVICE}`);
  }
}
