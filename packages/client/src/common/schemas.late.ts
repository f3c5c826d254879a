/** The parts of the contract that need Zod. A client that only publishes and consumes never loads them. */
export { BACKUP_MEDIA_TYPE, BackupDecoder, BackupMalformed, v1Endpoints } from '@rrmq/contract';
export {
  newMessageSchema,
  parseBody,
  restoredSchema,
  scheduleNameSchema,
  topicNameSchema,
} from '@rrmq/contract/internal';
