// Only other RRMQ packages use these names. They can change or disappear in any release.

export { parseExact } from '../common/exact-json.ts';
export { checkServerIdentity } from '../platform/server-identity.ts';
export { DEAD_DUPLICATES, type DeadDuplicateOptions } from '../publishing/dead-duplicates.ts';
export { serializeMessage } from '../publishing/serialize-message.ts';
export { createEnvProxyRequest } from '../transport/env-proxy.ts';
