// Finds attributes that promise a protection which RRMQ does not give. Confirming one would let its
// owner believe that the messages are protected.
import { type JsonObject, parseJsonObject } from './policies.ts';

const KMS_REASON =
  'RRMQ does not encrypt messages with KMS keys. Remove the attribute, and use an encrypted disk.';
const DENY_REASON =
  'RRMQ does not enforce policies, so it refuses Deny statements. Remove them, and restrict access with tokens.';

/** Returns the statements of a policy that deny something, as JSON. */
function listDenials(policy: string): string[] {
  const statements = [parseJsonObject(policy)?.['Statement']].flat() as (
    | JsonObject
    | null
    | undefined
  )[];
  return statements
    .filter((each) => /^\s*deny\s*$/i.test(String(each?.['Effect'])))
    .map((each) => JSON.stringify(each));
}

/**
 * Returns why an attribute cannot have a value, or `undefined` if it can. A protection that is
 * already `stored` passes, because tools send unchanged attributes along with the changed ones.
 */
export function findFalseProtection(name: string, value: string, stored = ''): string | undefined {
  if (value === '' || value === stored) return undefined;
  if (name === 'KmsMasterKeyId') return KMS_REASON;
  if (name !== 'Policy') return undefined;
  if (parseJsonObject(value) === undefined) return 'The policy must be a JSON object.';
  const known = new Set(listDenials(stored));
  return listDenials(value).every((each) => known.has(each)) ? undefined : DENY_REASON;
}
