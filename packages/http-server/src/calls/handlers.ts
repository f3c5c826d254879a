import { createHash } from 'node:crypto';
import { matchesEtag } from '../parameters.ts';
import { jsonReply, jsonTextReply } from '../reply.ts';
import type { Handlers } from '../v1-api.ts';
import { backupSaver } from './backup.ts';
import { changeMessages } from './bulk.ts';
import { cancelMessage } from './cancel.ts';
import { patchMessage } from './change-message.ts';
import type { ClusterEvents } from './cluster-events.ts';
import type { ClusterWatch } from './cluster-watch.ts';
import { clusterCalls } from './cluster.ts';
import { deadReasonLister } from './dead-reasons.ts';
import { messageExporter } from './export.ts';
import { flowCalls } from './flows.ts';
import { topicLister } from './list-topics.ts';
import { moveCalls } from './moves.ts';
import type { NodeHistory } from './node-history.ts';
import { observationCalls } from './observations.ts';
import { getMessage, peekMessages } from './peek.ts';
import { publishMessages } from './publish.ts';
import { purgeTopic } from './purge.ts';
import { receiveMessages } from './receive.ts';
import { cancelRedrive, redriveDead } from './redrive.ts';
import { replayMessage } from './replay.ts';
import { backupRestorer } from './restore.ts';
import { resumeRestored } from './resume-restored.ts';
import { scheduleCalls } from './schedules.ts';
import { settleCalls } from './settle.ts';
import { streamMessages } from './stream.ts';
import { subscriptionCalls } from './subscriptions.ts';
import { tokenCalls } from './tokens.ts';
import { topicCalls } from './topics.ts';

interface Watching {
  readonly events: ClusterEvents;
  readonly history: NodeHistory;
  readonly watch: ClusterWatch;
}

/** Creates the handlers of all `/v1` endpoints for one node. */
export const v1Calls = ({ events, history, watch }: Watching): Handlers => ({
  listTopics: topicLister(),
  ...topicCalls,
  purgeTopic,
  publishMessages,
  receive: receiveMessages,
  streamMessages,
  ...settleCalls,
  peekMessages,
  getMessage,
  patchMessage,
  cancelMessage,
  replayMessage,
  redrive: redriveDead,
  cancelRedrive,
  exportMessages: messageExporter(),
  changeMessages,
  ...moveCalls,
  ...flowCalls,
  ...subscriptionCalls,
  ...scheduleCalls,
  ...tokenCalls,
  ...clusterCalls,
  ...observationCalls,
  listDeadReasons: deadReasonLister(),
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
