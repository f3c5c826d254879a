// Only other RRMQ packages use these names. They can change or disappear in any release.

export type { Grant } from '../access/tokens.ts';
export { ANY_TOPIC, type Transfer, findMissingScope } from '../access/transfers.ts';
export type { Applied, AwsCall, LeasedBatch } from '../aws/aws-call.ts';
export type { AwsDialect, AwsReply, NodeProblem } from '../aws/dialect.ts';
export { findDuplicateField } from '../json/duplicate-fields.ts';
export { isJson } from '../json/parse-json.ts';
