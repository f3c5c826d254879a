/** The parts of the contract that need Zod. Only the commands that use them load them. */
export {
  publishFlowBodySchema,
  scheduleNameSchema,
  settleBodySchema,
  tokenSchema,
  topicNameSchema,
  v1Endpoints,
} from '@rrmq/contract';
export { describeIssue, findIssue } from '@rrmq/contract/internal';
export { openApiDocument } from '@rrmq/contract/openapi';
