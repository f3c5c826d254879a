import { createHash } from 'node:crypto';
import type { Notifier } from '../notices/notifier.ts';
import type { ProblemHistory } from '../problems/problem-history.ts';
import type { Problems } from '../problems/problems.ts';
import { jsonReply, jsonTextReply } from '../replies/reply.ts';
import type { Handlers } from '../request/handler-types.ts';
import { matchesEtag } from '../request/parameters.ts';
import { backupSaver } from './backups/backup.ts';
import { backupRestorer } from './backups/restore.ts';
import { resumeRestored } from './backups/resume-restored.ts';
import { bulkCalls } from './bulk/bulk.ts';
import { cancelRedrive, redriveDead } from './bulk/redrive.ts';
import { cancelBatch } from './changing/cancel-batch.ts';
import { cancelMessage } from './changing/cancel.ts';
import { patchMessage } from './changing/change-message.ts';
import { moveCalls } from './changing/moves.ts';
import { purgeTopic } from './changing/purge.ts';
import { replayMessage } from './changing/replay.ts';
import type { ClusterEvents } from './cluster/cluster-events.ts';
import type { ClusterWatch } from './cluster/cluster-watch.ts';
import { clusterCalls } from './cluster/cluster.ts';
import type { NodeHistory } from './cluster/node-history.ts';
import { tokenCalls } from './cluster/tokens.ts';
import { waitForTopics } from './consuming/ready-topics.ts';
import { receiveMessages } from './consuming/receive.ts';
import { settleCalls } from './consuming/settle.ts';
import { streamMessages } from './consuming/stream.ts';
import { updateJob } from './consuming/update-job.ts';
import { deadReasonLister } from './diagnosis/dead-reasons.ts';
import { diagnoseMessage } from './diagnosis/job-diagnosis.ts';
import { listProblems } from './diagnosis/list-problems.ts';
import { rootCauseLister } from './diagnosis/root-causes.ts';
import { sendTestNotice } from './diagnosis/test-notice.ts';
import { diagnoseTopic } from './diagnosis/topic-diagnosis.ts';
import { childCalls } from './flows/children.ts';
import { flowCalls } from './flows/flows.ts';
import { stepCalls } from './flows/job-steps.ts';
import { recordingCalls } from './flows/record-steps.ts';
import { resumeJob } from './flows/resume-job.ts';
import { getStepChanges } from './flows/step-changes.ts';
import { exportCalls } from './listing/export.ts';
import { getMessage, peekMessages } from './listing/peek.ts';
import { appendOutput } from './output/append-output.ts';
import { getOutputChecksums } from './output/checksums.ts';
import { readOutput } from './output/read-output.ts';
import { publishMessages } from './publishing/publish.ts';
import { scheduleCalls } from './schedules/schedules.ts';
import { countMessages } from './search/count.ts';
import { searchCluster } from './search/search.ts';
import { topicLister } from './topics/list-topics.ts';
import { observationCalls } from './topics/observations.ts';
import { subscriptionCalls } from './topics/subscriptions.ts';
import { topicCalls } from './topics/topics.ts';
import { getResults } from './watching/results.ts';
import { watchingCalls } from './watching/streams.ts';

interface Watching {
  readonly events: ClusterEvents;
  readonly history: NodeHistory;
  readonly watch: ClusterWatch;
  readonly problems: Problems;
  readonly problemHistory: ProblemHistory;
  readonly notifier: Notifier;
}

/** Creates the handlers of all `/v1` endpoints for one node. */
export const v1Calls = ({
  events,
  history,
  watch,
  problems,
  problemHistory,
  notifier,
}: Watching): Handlers => ({
  listTopics: topicLister(),
  ...topicCalls,
  purgeTopic,
  publishMessages,
  receive: receiveMessages,
  waitForTopics,
  streamMessages,
  ...settleCalls,
  updateJob,
  peekMessages,
  getMessage,
  patchMessage,
  cancelMessage,
  cancelBatch,
  replayMessage,
  redrive: redriveDead,
  cancelRedrive,
  ...exportCalls(),
  ...bulkCalls,
  ...moveCalls,
  ...flowCalls,
  ...stepCalls,
  ...recordingCalls,
  ...childCalls,
  getStepChanges,
  resumeJob,
  getResults,
  ...watchingCalls,
  appendOutput,
  readOutput,
  getOutputChecksums,
  ...subscriptionCalls,
  ...scheduleCalls,
  ...tokenCalls,
  ...clusterCalls,
  ...observationCalls,
  listDeadReasons: deadReasonLister(),
  searchCluster,
  countMessages,
  listRootCauses: rootCauseLister(),
  listProblems: (call, input) => listProblems(call, input, problems, problemHistory),
  sendTestNotice: (call) => sendTestNotice(call, notifier),
  diagnoseTopic,
  diagnoseMessage,
  clusterEvents: (call) => events.open(call),
  getNode: (_, { query }) => jsonReply(200, history.report(query.afterEvent)),
  watchCluster: (call) => watch.open(call),
  saveBackup: backupSaver(),
  restoreBackup: backupRestorer(),
  resumeRestored,
  getOpenApi: openApiSender(),
});

/** Creates the handler for the OpenAPI document, which is generated on first request and then cached. */
function openApiSender(): Handlers['getOpenApi'] {
  let document: ReturnType<typeof documentOf> | undefined;
  return async (call) => {
    document ??= documentOf(call.node.info.version);
    const { etag, whole, unchanged } = await document;
    return matchesEtag(call.headers['if-none-match'] ?? '', etag, 'If-None-Match')
      ? unchanged
      : whole;
  };
}

async function documentOf(version: string) {
  const { openApiDocument } = await import('@rrmq/contract/openapi');
  const text = JSON.stringify(openApiDocument(version));
  const etag = `"${createHash('sha256').update(text).digest('base64url').slice(0, 22)}"`;
  // Clients must revalidate, because the document can change with each release.
  const head = ['ETag', etag, 'Cache-Control', 'no-cache'];
  return {
    etag,
    whole: jsonTextReply(200, text, head),
    unchanged: { status: 304, head, body: '' },
  };
}
