export {
  /** @deprecated */ BACKUP_CHUNK_BYTES_MAX,
  /** @deprecated */ backupHeaderSchema,
} from '../backup-format.ts';
export {
  /** @deprecated */ encodeLengthLine as beginApart,
  /** @deprecated */ type BytesPayload as BytesApart,
  /** @deprecated */ splitPayload as readApart,
} from '../bytes-coding.ts';
export {
  /** @deprecated */ addMemberBodySchema,
  /** @deprecated */ leadershipSchema,
  /** @deprecated */ memberAddedSchema,
  /** @deprecated */ memberViewSchema,
  /** @deprecated */ transferBodySchema,
} from '../calls/cluster.ts';
export {
  /** @deprecated */ patchMessageBodySchema,
  /** @deprecated */ redriveBodySchema,
  /** @deprecated */ redrivenSchema,
} from '../calls/messages.ts';
export { /** @deprecated */ attributesSchema } from '../fields.ts';
export {
  /** @deprecated */ publishedLinesSchema,
  /** @deprecated */ publishedRangesSchema,
  /** @deprecated */ publishMessagesSchema,
} from '../calls/publishing.ts';
export {
  /** @deprecated */ deliveryRunSchema,
  /** @deprecated */ type ReceivedBody,
} from '../calls/receiving.ts';
export {
  /** @deprecated */ createTopicBodySchema,
  /** @deprecated */ messageTextSchema,
  /** @deprecated */ poppedSchema,
  /** @deprecated */ publishBodySchema,
  /** @deprecated */ refusalSchema,
  /** @deprecated */ roleSchema,
  /** @deprecated */ statusSchema,
  /** @deprecated */ successSchema,
  /** @deprecated */ topicParamsSchema,
  /** @deprecated */ topicsSchema,
} from '../calls/root-api.ts';
export { /** @deprecated */ putScheduleBodySchema } from '../calls/schedules.ts';
export {
  /** @deprecated */ ackBodySchema,
  /** @deprecated */ extendBodySchema,
  /** @deprecated */ nackBodySchema,
  /** @deprecated */ rejectBodySchema,
  /** @deprecated */ releaseBodySchema,
} from '../calls/settling.ts';
export {
  /** @deprecated */ subscribeBodySchema,
  /** @deprecated */ subscriptionSchema,
  /** @deprecated */ subscriptionsSchema,
} from '../calls/subscriptions.ts';
export {
  /** @deprecated */ accessSchema,
  /** @deprecated */ clientTokenPageSchema,
  /** @deprecated */ clientTokenSchema,
  /** @deprecated */ createTokenBodySchema,
  /** @deprecated */ putAccessBodySchema,
  /** @deprecated */ type ClientTokenPage,
} from '../calls/tokens.ts';
export {
  /** @deprecated */ patchTopicBodySchema,
  /** @deprecated */ pausedSchema,
  /** @deprecated */ topicSettingsSchema,
  /** @deprecated */ topicStatsSchema,
} from '../calls/topic-body.ts';
export {
  /** @deprecated */ pauseBodySchema,
  /** @deprecated */ pauseReplySchema,
  /** @deprecated */ type PurgeBody,
  /** @deprecated */ purgeBodySchema,
  /** @deprecated */ purgedSchema,
  /** @deprecated */ topicDeletedSchema,
} from '../calls/topics.ts';
export {
  /** @deprecated */ type FileText,
  /** @deprecated */ type TextProblem as NoText,
  /** @deprecated */ positionAtEnd as placeAtEnd,
} from '../file-text.ts';
export type { /** @deprecated */ JsonError } from '../json-error.ts';
export type { /** @deprecated */ TokenPart } from '../lease-token.ts';
export {
  /** @deprecated */ ROOT_RESPONSE_MAX_MS as SEED_ANSWER_MAX_MS,
  /** @deprecated */ ROOT_COMMIT_TIMEOUT_MS as SEED_COMMIT_TIMEOUT_MS,
  /** @deprecated */ reducedBatchSize as fewerMessagesThan,
} from '../limits.ts';
export { /** @deprecated */ idempotencyKeySchema } from '../parameters.ts';
export {
  /** @deprecated */ type ProducerHeaders,
  /** @deprecated */ type ProducerIdentity,
  /** @deprecated */ producerIdentitySchema,
  /** @deprecated */ type RequestHeaders,
} from '../producer-identity.ts';
