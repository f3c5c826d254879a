import { FIELD, where } from '../bytes/layout.ts';
import { SECRET_BYTES } from '../message/lease-token.ts';
import { defineCommand } from './definition.ts';

/**
 * Replaces the secret for signing lease tokens, which invalidates all earlier tokens. Leases stay until they expire.
 *
 * A cluster that has lost entries reuses their delivery numbers. With the old secret, the token of a lost
 * delivery would settle an unrelated one.
 */
export interface RenewSecret {
  readonly kind: 'renew-secret';
  /** `SECRET_BYTES` random bytes. */
  readonly secret: Buffer;
}

export const SECRET = where(FIELD, ({ length }) => length === SECRET_BYTES);

export const RENEW_SECRET = defineCommand<RenewSecret>({
  kind: 'renew-secret',
  number: 32,
  feature: () => 'secretRenewal',
  effect: 'shrinks',
  worksDuringRestore: true,
  fields: { secret: SECRET },
  apply(state, { secret }) {
    state.secret = Buffer.from(secret);
    return { ok: true, kind: 'changed', created: false };
  },
});
