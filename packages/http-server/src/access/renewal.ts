// Decides when a certificate or a client token is due for renewal.
import type { ClientToken } from '@rrmq/queue/internal';

const DAY_MS = 86_400_000;
const WEEK_MS = 7 * DAY_MS;

/** A token's creation is dated a little after its expiry has been computed. */
const CREATION_MS = 60_000;

/**
 * A credential is due in the last part of its lifetime, and at most some days before it expires.
 * Automatic renewal comes earlier, however short the lifetime. The alerts use the same thresholds.
 */
const THRESHOLDS = {
  critical: { share: 0.01, leftMsMax: 3 * DAY_MS },
  warning: { share: 0.1, leftMsMax: 30 * DAY_MS },
} as const;

type Severity = keyof typeof THRESHOLDS;

export function isDue(severity: Severity, fromMs: number, toMs: number, nowMs: number): boolean {
  const { share, leftMsMax } = THRESHOLDS[severity];
  return toMs - nowMs < Math.min(share * (toMs - fromMs), leftMsMax);
}

/** Ignores short-lived tokens, which are meant to expire, and those that expired long ago. */
export function isTokenDue(severity: Severity, token: ClientToken, nowMs: number): boolean {
  const { createdAt, expiresAt } = token;
  if (expiresAt === undefined || expiresAt - createdAt < WEEK_MS - CREATION_MS) return false;
  return nowMs - expiresAt < WEEK_MS && isDue(severity, createdAt, expiresAt, nowMs);
}
