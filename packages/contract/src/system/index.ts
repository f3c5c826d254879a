// Helpers that need Node.js. Only other RRMQ packages use these names. They can change or disappear in any release.

export { NOT_TEXT, createTextDecoder, decodePem, decodeText } from './file-text.ts';
export { DnsCache, type DnsResult, lookupError } from './dns-cache.ts';
export { exitsOnHangUp, hasLostTerminal, isNohup, reopenNonBlocking } from './terminal.ts';
