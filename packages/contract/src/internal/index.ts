// Only other RRMQ packages use these names. They can change or disappear in any release.

export {
  encodeBackupChunkHead,
  encodeBackupStart,
  encodeBackupTrailer,
  encodeChunkHead,
} from '../backups/backup-format.ts';
export {
  type BulkProgress,
  type BulkRun,
  type BulkTotals,
  runBulkSteps,
} from '../responses/bulk-steps.ts';
export {
  BYTES_CODING,
  encodeLengthLine,
  listsBytesCoding,
  splitPayload,
} from '../http/bytes-coding.ts';
export { type BulkBody, type BulkStep, CURSOR_ENTRIES_MAX } from '../calls/bulk.ts';
export {
  type ConflictGroup,
  type StepDifferenceReport,
  differenceReportSchema,
} from '../calls/conflicts.ts';
export {
  describeAcceptance,
  explainObstacle,
  listAcceptable,
  listPreviewed,
} from '../responses/acceptance-previews.ts';
export { type ConflictPreview, sumConflicts } from '../responses/conflict-groups.ts';
export {
  type ConfigurationBody,
  MEMBER_IDS_MAX,
  type MemberAdded,
  type NodeAddressBody,
  clusterViewSchema,
  configurationSchema,
  nodeAddressSchema,
} from '../calls/cluster.ts';
export {
  type DependencyBody,
  type DependencyPage,
  type FlowBody,
  type FlowPage,
  type FlowPublished,
  type FlowStepBody,
  type NewStepBody,
  type PublishFlowBody,
  dependencyPageSchema,
  flowPageSchema,
  flowSchema,
  publishFlowBodySchema,
} from '../calls/flows.ts';
export type { FailureDetails } from '../calls/failure-details.ts';
export type { Diagnosis } from '../calls/incidents.ts';
export { type PeekedBody, messagePageSchema, peekedSchema } from '../calls/messages.ts';
export {
  type ClusterSample,
  type NodeEventBody,
  type NodeReport,
  nodeReportSchema,
} from '../calls/monitoring.ts';
export {
  type ClusterProblem,
  type DeadReason,
  type HistoryBody,
  type HistoryPoint,
  PROBLEM_KINDS,
  type WorkerBody,
  type WorkerList,
  deadReasonsSchema,
  historySchema,
  workerListSchema,
} from '../calls/observations.ts';
export type { OutputEventBody, SupersededBody } from '../calls/output.ts';
export {
  type NewMessageBody,
  type PartlyPublished,
  type PublishedBody,
  type PublishedLines,
  type PublishedRanges,
  contentTypeSchema,
  newMessageSchema,
  partlyPublishedSchema,
  publishManySchema,
  publishedSchema,
} from '../calls/publishing.ts';
export {
  type DeliveryBody,
  type DeliveryRun,
  type ReceiveBody,
  type ReceivedRuns,
  deliverySchema,
  receiveBodySchema,
  receivedRunsSchema,
  receivedSchema,
} from '../calls/receiving.ts';
export {
  type PutScheduleBody,
  type ScheduleBody,
  type SchedulePage,
  scheduleNameSchema,
  schedulePageSchema,
  scheduleSchema,
} from '../calls/schedules.ts';
export { hasDroppedRun } from '../responses/dropped-runs.ts';
export {
  type SettleBody,
  type SettledBody,
  settleBodySchema,
  settledSchema,
  tokensOf,
} from '../calls/settling.ts';
export type { ChildCounts } from '../schemas/child-counts.ts';
export type { JobStepBody, StepChangesBody, StepUpdateBody } from '../calls/step-bodies.ts';
export type { SubscribeBody, SubscriptionBody, SubscriptionsBody } from '../calls/subscriptions.ts';
export {
  type AccessBody,
  type Caller,
  type ClientTokenBody,
  type CreateTokenBody,
  type Scope,
  type ScopeKind,
  type TokenCreated,
  SECRET_LENGTH_MIN,
  parseScope,
  scopeKinds,
  tokenCreatedSchema,
} from '../calls/tokens.ts';
export {
  type PutTopicBody,
  type TopicBody,
  type TopicSettingsBody,
  type TopicStatsBody,
  emptyTopicStats,
  putTopicBodySchema,
  topicSchema,
} from '../calls/topic-body.ts';
export { type RateUsageBody, rateSchema } from '../topics/rate-schemas.ts';
export {
  UNIT_RULE,
  type TopicRateBody,
  costText,
  isPlainRate,
  isUnit,
  listRates,
  readCost,
  readTopicRate,
  topicRateText,
  withoutDefaultBurst,
} from '../topics/rates.ts';
export { type TopicPage, topicPageSchema } from '../calls/topics.ts';
export type { JobStatusBody, WaitOutcomeBody } from '../calls/watching.ts';
export { countAnswered, describeAnswered, sumAnswered } from '../responses/answered-jobs.ts';
export { describeCascade, sumCascades } from '../responses/cascades.ts';
export { type ForgottenStep, describeRepeatedChildren } from '../responses/repeated-children.ts';
export { describeOverflowLoss, describeRejectionLoss } from '../topics/overflow-loss.ts';
export { isCoveredByProblems } from '../responses/covered-diagnoses.ts';
export { crc32 } from '../crc32/index.ts';
export { findDedupConflict } from '../messages/dedup-conflict.ts';
export { describeShortTtl } from '../messages/short-ttl.ts';
export { defaultBurst, hasDeliveryLimits } from '../topics/delivery-limits.ts';
export { durationText, readDuration, readRate } from '../text/durations.ts';
export { type Access, REPEAT_AGE_MS_MAX, type RepeatRule, repeatRuleOf } from '../http/endpoint.ts';
export { formatErrorHeader, outcomeOfStatus } from '../errors/error-codes.ts';
export { FAST_ROUTES } from '../calls/fast-routes.ts';
export { buildFields, fieldAt } from '../schemas/field-path.ts';
export {
  type Issue,
  type ParsedBody,
  allMessageStates,
  describeIssue,
  findIssue,
  innermostIssue,
  flowStates,
  messageStates,
  parseBody,
  topicNameSchema,
} from '../schemas/fields.ts';
export { readPemBlocks } from '../text/pem.ts';
export { DEDUP_PREFIX } from '../schemas/headers.ts';
export { HOLD } from '../http/held-receives.ts';
export { findJsonError } from '../text/json-error.ts';
export {
  closingQuote,
  compactJson,
  exportedBodyFields,
  jsonMembers,
  propertySource,
  singleLineJson,
} from '../text/json-source.ts';
export { deliveriesOf, partOfToken, tokenOfPart, tokenSchema } from '../messages/lease-token.ts';
export {
  ANY_FAILING_STEP,
  CAUSES_BYTES_MAX,
  BATCH_WAIT_MS_MAX,
  CONFLICT_STEP_PREFIX,
  THROWN_AFTER_BYTES_MAX,
  WAIT_DESCRIPTION_BYTES_MAX,
  CONFLICT_WAIT_HOURS,
  RANKS_PER_ORDER,
  inheritBackoffCap,
  reducedBatchSize,
  FLOWS_PER_BATCH_MAX,
  FLOW_DEPENDENCIES_MAX,
} from '../schemas/limits.ts';
export {
  type OptionContext,
  type OptionIn,
  headerOptionsSchema,
  listOptions,
  optionHeaders,
  optionValues,
} from '../messages/message-options.ts';
export { type Example, examples } from '../openapi/examples.ts';
export { type Place, placesOf } from '../openapi/specification.ts';
export { parseParameter } from '../http/parameters.ts';
export { type PastTime, readPastTime, resolveRangeEnd } from '../text/past-times.ts';
export { problemOf } from '../errors/problems.ts';
export { formatProducerHeaders, parseProducerHeaders } from '../http/producer-identity.ts';
export { formatBytes, readSize, sizeText } from '../text/sizes.ts';
export {
  type StepAttempt,
  findStepStart,
  hasForeignSteps,
  listStepAttempts,
  resolveStepPhase,
} from '../responses/step-timeline.ts';
export {
  type SettingPath,
  type SwitchName,
  TOPIC_SETTINGS,
  type TopicSetting,
  buildSettings,
  switchNames,
  topicSettings,
} from '../topics/topic-settings.ts';
export { problemCodesOf, restoredSchema } from '../calls/v1-endpoints.ts';
export { decodeWorkerName } from '../http/worker-name.ts';
export { asSentence, capitalize, withPeriod } from '../text/sentences.ts';
export { codeOf } from '../errors/system-errors.ts';
export { readRetryAfterMs } from '../http/retry-after.ts';
