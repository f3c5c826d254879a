/** The parts of the contract that need Zod. Only the commands that use them load them. */
export { BackupDecoder, v1Endpoints } from '@rrmq/contract';
export {
  describeIssue,
  findIssue,
  innermostIssue,
  publishFlowBodySchema,
  scheduleNameSchema,
  settleBodySchema,
  tokenSchema,
  topicNameSchema,
} from '@rrmq/contract/internal';
export { openApiDocument } from '@rrmq/contract/openapi';
