import { isUtf8 } from 'node:buffer';
import { type Role, headers } from '@rrmq/contract';
import type { Message, QueueResult, QueueView, Refused } from '@rrmq/queue';
import { type ProducerStep, newTopicSettings } from '@rrmq/queue/internal';
import type { RoleName } from '@rrmq/raft';
import { assert } from '@rrmq/raft/internal';
import { JSON_TYPE } from '../json/content.ts';
import { COPIED_BYTES_MIN } from '../json/message-text.ts';
import { foundingHead } from '../node/founding.ts';
import { quote } from '../replies/error-text.ts';
import { NOT_COMMITTED_IN_TIME, groupErrors } from '../replies/errors.ts';
import { type Reply, jsonReply, jsonTextReply } from '../replies/reply.ts';
import { rootError } from '../replies/root-errors.ts';
import type { MaybeReply, Call } from '../request/call.ts';
import type { RootHandlers } from '../request/handler-types.ts';
import { confirm, propose, retrySoon, withTopic } from '../request/proposals.ts';
import { commandError, receivingPaused } from '../request/queue-errors.ts';

const SUCCESS = jsonReply(200, { success: true });
const DUPLICATE = jsonReply(200, { success: true }, [headers.duplicate, 'true']);

// Consumers poll empty topics frequently, so these responses are built only once and do not name the topic.
const EMPTY = rootError('no-message', 'The topic has no messages.');
const NONE_AVAILABLE = rootError(
  'no-message',
  'The topic has messages, but none is available right now. Retry later.',
);
const PURGING = rootError(
  'no-message',
  'The topic is being purged. Retry when the purge has finished.',
);

/** Responds with 404, because the root API treats a paused topic as having no messages. */
const popPaused = (queue: QueueView, topic: string): Reply =>
  rootError('paused', receivingPaused(queue, topic).detail, [], 404);
const topicExists = (topic: string): Reply =>
  rootError('topic-exists', `Topic ${quote(topic)} already exists.`);
const topicMissing = (topic: string): Reply =>
  rootError('unknown-topic', `Topic ${quote(topic)} does not exist. Create it with PUT /topic.`);

/** Handlers for the root API. */
export const rootCalls: RootHandlers = {
  createTopic(call, { topic }) {
    const { queue } = call.node;
    const settings = { ...newTopicSettings, maxFailuresSource: 'default' } as const;
    const create = () =>
      propose(call, { kind: 'create-topic', topic, settings }, (result) =>
        done(call, result, topic),
      );
    if (!queue.has(topic)) return create();
    return confirm(call, () => (queue.has(topic) ? topicExists(topic) : create()));
  },

  /** Lists the topics known to this node. A new leader first waits until it has applied all entries from earlier terms. */
  listTopics(call, input) {
    const { grant, node } = call;
    const { role, ready } = node.group.status();
    if (role === 'leader' && !ready) {
      // The entries that are applied in the meantime may revoke the client's access.
      const again = () => call.recheckAccess() ?? rootCalls.listTopics(call, input);
      return retrySoon(call, again, groupErrors.unconfirmed);
    }
    const all = node.queue.topics();
    const topics = grant.hasToken ? all.filter((topic) => grant.may('any-token', topic)) : all;
    return jsonReply(200, { success: true, topics });
  },

  /**
   * Stores the message as a JSON string, with lone surrogates escaped, so that the pop endpoint can send the stored
   * bytes unchanged.
   */
  publish(call, { topic, message, producer }) {
    const messages = [{ contentType: JSON_TYPE, body: jsonOf(message) }];
    return withTopic(
      call,
      topic,
      () =>
        propose(call, { kind: 'publish', topic, producer, messages }, (result) =>
          done(call, result, topic, producer),
        ),
      topicMissing,
    );
  },

  pop: (call, { topic }) => pop(call, topic),

  status({ node }) {
    const { role, term } = node.group.status();
    return jsonReply(200, { role: roleOnTheWire[role], term }, foundingHead(node));
  },
};

/** A pre-candidate has not started an election yet, so it is reported as a follower. */
export const roleOnTheWire: Readonly<Record<RoleName, Role>> = {
  leader: 'Leader',
  candidate: 'Candidate',
  'pre-candidate': 'Follower',
  follower: 'Follower',
};

function errorReply(result: Refused, topic: string, producer?: ProducerStep): Reply {
  if (result.code === 'topic-exists') return topicExists(topic);
  if (result.code === 'unknown-topic') return topicMissing(topic);
  return commandError(result, { topic, producer });
}

function done(call: Call, result: QueueResult, topic: string, producer?: ProducerStep): MaybeReply {
  if (!result.ok) return ifStillLeading(call, errorReply(result, topic, producer));
  return ifStillLeading(
    call,
    result.kind === 'published' && result.duplicate ? DUPLICATE : SUCCESS,
  );
}

/**
 * Sends the reply. If the request is a retry of a request that timed out, this node first confirms that it is still the
 * leader. The outcome may have been decided long ago under another leader, and only the current leader may report the
 * outcome.
 */
function ifStillLeading(call: Call, reply: Reply): MaybeReply {
  if (call.expiredMs === undefined || call.isDone) return reply;
  call.waitReason = NOT_COMMITTED_IN_TIME;
  call.node.group.read(({ kind }) =>
    call.respond(kind === 'ready' ? reply : NOT_COMMITTED_IN_TIME),
  );
  return undefined;
}

/**
 * Matches the characters that `JSON.stringify` escapes. It also matches every surrogate, although only lone surrogates
 * are escaped.
 */
const ESCAPED = /[^ !#-[\]-\ud7ff\ue000-\uffff]/;

/** Equivalent to `JSON.stringify`, but twice as fast for strings that need no escaping. */
const jsonOf = (text: string): string => (ESCAPED.test(text) ? JSON.stringify(text) : `"${text}"`);

/** A pop has no place among the topics that share a rate, so it gives way to a job that waits for its quota. */
const isPoppable = ({ node }: Call, topic: string): boolean =>
  node.queue.poppable(topic, node.group.logTime()) && !node.receives.isTurnBlocked(topic);

/** Pops one message. If none is available, nothing is written to the log. */
function pop(call: Call, topic: string): MaybeReply {
  const { queue } = call.node;
  // Messages that the purge will discard may still be in the topic.
  if (queue.isPurging(topic)) return retrySoon(call, () => pop(call, topic), PURGING);
  if (!isPoppable(call, topic)) {
    return confirm(call, () =>
      isPoppable(call, topic) ? pop(call, topic) : emptyPopReply(queue, topic),
    );
  }
  return propose(call, { kind: 'pop', topic }, (result) => {
    if (result.ok && result.kind === 'popped')
      call.node.workers.popped(topic, result.topicNumber, result.head?.waitedMs);
    // A pop command skips only a limited number of expired messages. Try again if more messages remain.
    const isNone = !result.ok && result.code === 'no-message';
    if (isNone && !call.isDone && isPoppable(call, topic)) return pop(call, topic);
    return ifStillLeading(
      call,
      isNone ? emptyPopReply(queue, topic) : popReply(queue, result, topic),
    );
  });
}

function emptyPopReply(queue: QueueView, topic: string): Reply {
  const stats = queue.stats(topic);
  if (stats === undefined) return topicMissing(topic);
  if (queue.topic(topic)?.paused.receiving === true) return popPaused(queue, topic);
  return stats.ready + stats.leased + stats.delayed === 0 ? EMPTY : NONE_AVAILABLE;
}

function popReply(queue: QueueView, result: QueueResult, topic: string): Reply {
  if (!result.ok)
    return result.code === 'paused' ? popPaused(queue, topic) : errorReply(result, topic);
  assert(result.kind === 'popped', 'a successful pop must have a result of kind "popped"');
  return jsonTextReply(200, popped(result.message));
}

const BEFORE = '{"success":true,"message":';
const AFTER = '}';

function popped({ contentType, body }: Message): Buffer | string {
  if (contentType !== JSON_TYPE) return BEFORE + JSON.stringify(textOf(body)) + AFTER;
  if (body.length < COPIED_BYTES_MIN) return BEFORE + body.toString() + AFTER;
  return Buffer.concat([Buffer.from(BEFORE), body, Buffer.from(AFTER)]);
}

/** Converts a body that is not JSON to a string: as text if it is valid UTF-8, otherwise as base64. */
const textOf = (body: Buffer): string => body.toString(isUtf8(body) ? 'utf8' : 'base64');
