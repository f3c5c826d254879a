/** The parts of the contract that need Zod. A client that only publishes and consumes never loads them. */
export {
  BACKUP_MEDIA_TYPE,
  BackupDecoder,
  BackupMalformed,
  newMessageSchema,
  parseBody,
  restoredSchema,
  scheduleNameSchema,
  topicNameSchema,
  v1Endpoints,
} from '@rrmq/contract';
