import type { NodeEvent } from '@rrmq/raft';
import type { ServingNode } from '../../node/serving-node.ts';
import { groupErrors } from '../../replies/errors.ts';
import { ErrorReply } from '../../replies/reply.ts';
import type { MaybeReply, Call } from '../../request/call.ts';
import { EventStream } from '../../wire/event-stream.ts';
import { clusterView, memberViews } from './cluster.ts';

/**
 * Maximum number of clients that can watch one node. Every event is written to each client, and a cluster rarely has
 * more than a few dashboards and monitoring tools.
 */
export const WATCHERS_MAX = 100;

/**
 * A client is disconnected if its unread data exceeds this many bytes. The client gets the current state on
 * reconnecting.
 */
export const BACKLOG_BYTES_MAX = 256 * 1024;

/**
 * The kinds of event that are sent to clients. Other kinds are only logged, and some of them occur many times per
 * second.
 */
const streamedKinds: ReadonlySet<NodeEvent['kind']> = new Set([
  'role-changed',
  'configuration-changed',
  'stalled',
  'peer-gone',
  'stream-opened',
  'stream-lost',
  'snapshot-sending',
  'snapshot-sent',
  'snapshot-receiving',
  'snapshot-refused',
  'snapshot-installed',
  'slow-disk',
  'room-changed',
  'store-full',
] as const satisfies NodeEvent['kind'][]);

export const isStreamedEvent = ({ kind }: NodeEvent): boolean => streamedKinds.has(kind);

export const TOO_MANY = new ErrorReply(
  'overloaded',
  `This node already has ${WATCHERS_MAX} clients watching the cluster. Close one of those streams, or use another node.`,
);

/** Serves `GET /v1/cluster/events`, which streams this node's events as they happen. */
export class ClusterEvents {
  readonly #streams = new Set<EventStream>();
  #stopWatching: (() => void) | undefined;
  #stopped = false;

  /** Opens a stream. Its first event is `status`, which has the same content as `GET /v1/cluster`. */
  open(call: Call): MaybeReply {
    const { node } = call;
    if (this.#stopped) return groupErrors.stopping;
    if (this.#streams.size >= WATCHERS_MAX) return TOO_MANY;
    const status = JSON.stringify(clusterView(node));
    const stream = new EventStream(call.response, node);
    this.#stopWatching ??= node.admin.watch((event) => this.#broadcast(node, event));
    this.#streams.add(stream);
    const unwatch = node.openCalls.add(call.request, (why) => stream.end(why));
    call.onDone(() => {
      unwatch();
      this.#removeStream(stream);
    });
    stream.send('status', status);
    return undefined;
  }

  /** Ends all streams. Clients reconnect to another node on their own. */
  stop(): void {
    this.#stopped = true;
    for (const stream of this.#streams) stream.end();
  }

  #broadcast(node: ServingNode, event: NodeEvent): void {
    if (!isStreamedEvent(event)) return;
    const data = JSON.stringify({ at: new Date().toISOString(), ...dataOf(node, event) });
    for (const stream of this.#streams) {
      if (stream.backlogBytes > BACKLOG_BYTES_MAX) stream.abort();
      else stream.send(event.kind, data);
    }
  }

  #removeStream(stream: EventStream): void {
    this.#streams.delete(stream);
    if (this.#streams.size > 0) return;
    this.#stopWatching?.();
    this.#stopWatching = undefined;
  }
}

/**
 * Returns the data to send for an event. The fields are the same as in the node's log output, except that the leader
 * and members are formatted as in `GET /v1/cluster`.
 */
export function dataOf(node: ServingNode, event: NodeEvent): object {
  const { kind, ...fields } = event;
  switch (kind) {
    case 'role-changed':
      return { ...fields, leader: event.leader === 0 ? null : event.leader };
    case 'configuration-changed':
      return { index: event.index, members: memberViews(node) };
    default:
      return fields;
  }
}
