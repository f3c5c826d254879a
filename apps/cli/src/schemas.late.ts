/** The parts of the contract that need Zod. Only the commands that use them load them. */
export {
  parseBody,
  publishFlowBodySchema,
  scheduleNameSchema,
  settleBodySchema,
  tokenSchema,
  topicNameSchema,
  v1Endpoints,
} from '@rrmq/contract';
export { openApiDocument } from '@rrmq/contract/openapi';
