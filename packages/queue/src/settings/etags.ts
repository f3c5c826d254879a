// The ETag of a schedule or a subscription is a hash of its definition, so it needs no storage and survives a restore.
// Commands compare ETags, which makes the hashed bytes part of the rules of cluster version 10.
import { createHash } from 'node:crypto';
import { type Feature, newerFeature } from '@rrmq/contract/features';
import { maybe, optional, struct, textWithin } from '../bytes/layout.ts';

/** Number of base64url characters in an ETag. 132 bits rule out accidental collisions. */
const ETAG_LENGTH = 22;

/** Returns the ETag of an encoded definition, without quotes. */
export const etagOf = (definition: Buffer): string =>
  createHash('sha256').update(definition).digest('base64url').slice(0, ETAG_LENGTH);

/** A command that can depend on the current definition of its schedule or subscription. */
export interface Conditional {
  /** If set, the command is rejected unless the resource has this ETag. A resource that does not exist has none. */
  readonly expected?: { readonly etag: string | undefined };
}

/** Encodes `Conditional.expected` under the given flag. */
export const expectedField = (flag: number) =>
  optional(flag, struct({ etag: maybe(textWithin(ETAG_LENGTH, ETAG_LENGTH)) }));

/** Returns the newest feature of a command that needs `unconditional` when it has no condition. */
export const conditionalFeature = ({ expected }: Conditional, unconditional: Feature): Feature =>
  expected === undefined ? unconditional : newerFeature(unconditional, 'etags');
