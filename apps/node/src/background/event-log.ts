import type { NodeEvent, SnapshotEvent } from '@rrmq/raft';
import type { Logger } from 'pino';

type Line = readonly [level: 'debug' | 'info' | 'warn' | 'error', text: string];

/**
 * Length of the startup period. Stalls and slow writes are expected during this period, so they are logged at debug
 * level.
 */
const STARTING_MS = 5_000;

/** Logs a node event, with its kind in the `event` field for log processors. `ageMs` is the process uptime. */
export function logEvent(logger: Logger, event: NodeEvent, ageMs = performance.now()): void {
  const { kind, ...fields } = event;
  const isSlowStart = ageMs < STARTING_MS && (kind === 'stalled' || kind === 'slow-disk');
  const [defaultLevel, text] = describe(event);
  const level = isSlowStart ? 'debug' : defaultLevel;
  logger[level]({ event: kind, ...fields }, text);
}

function describe(event: NodeEvent): Line {
  switch (event.kind) {
    case 'opened':
      return describeOpened(event);
    case 'role-changed':
      return describeRole(event);
    case 'stalled':
      return ['warn', `The process stalled for ${Math.round(event.gapMs)} ms`];
    case 'clocks-differ':
      return describeClocks(event);
    case 'clock-jumped':
      return describeJump(event.jumpMs);
    case 'peer-gone':
      return ['info', `Node ${event.peer} is not accepting connections`];
    case 'hello-refused':
    case 'refused-by-peer':
    case 'welcome-refused':
      return describeRefusal(event);
    case 'excluded':
      return ['warn', `This node can only rejoin as a new member: ${event.text}`];
    case 'no-node-there':
      return ['warn', `The server at the address of node ${event.peer} is not an RRMQ node`];
    case 'no-trusted-tls':
      return [
        'error',
        `Cannot establish a trusted TLS connection to node ${event.peer}: ${event.detail}`,
      ];
    case 'handshake-timeout':
      return ['warn', `Handshake with ${peerName(event.peer)} timed out`];
    case 'malformed-frame':
      return ['warn', `Received a malformed frame from ${peerName(event.peer)}: ${event.reason}`];
    case 'too-many-streams':
      return ['warn', 'Closed a peer connection because too many are open'];
    case 'stream-opened':
      return ['debug', `Connected to node ${event.peer} (${event.channel})`];
    case 'stream-lost':
      return ['info', `Lost the ${event.channel} connection to node ${event.peer}`];
    case 'bulk-stalled':
      return ['warn', `Reconnecting to node ${event.peer} because it stopped reading data`];
    case 'voted':
      return ['debug', `Voted for node ${event.candidate} (term ${event.term})`];
    case 'configuration-changed':
      return describeConfiguration(event);
    case 'flushed':
    case 'compacted':
    case 'snapshot-sending':
    case 'snapshot-sent':
    case 'snapshot-receiving':
    case 'snapshot-refused':
    case 'snapshot-installed':
      return describeSnapshot(event);
    case 'slow-disk':
      return ['warn', `Slow disk: a durable write took ${Math.round(event.writeMs)} ms`];
    case 'room-changed':
      return describeDiskSpace(event);
    case 'store-full':
      return [
        'error',
        `Not enough disk space to flush the queue state. No data was lost, and the flush will be retried.`,
      ];
    default:
      return event satisfies never;
  }
}

function describeClocks({ clocks }: Extract<NodeEvent, { kind: 'clocks-differ' }>): Line {
  if (clocks.length === 0) return ['info', 'Node clocks are in sync again'];
  const each = clocks.map(({ id, aheadMs }) => {
    const where = aheadMs > 0 ? 'ahead' : 'behind';
    return `node ${id} is ${Math.round(Math.abs(aheadMs) / 1000)} s ${where}`;
  });
  return ['warn', `Clock skew detected: ${each.join(', ')}. Synchronize the clocks with NTP.`];
}

function describeJump(jumpMs: number): Line {
  const jump = `${jumpMs > 0 ? 'forward' : 'back'} by ${Math.round(Math.abs(jumpMs) / 1000)} s`;
  return [
    'warn',
    `The cluster's clock jumped ${jump}. If the new time is wrong, correct the system clocks and check NTP.`,
  ];
}

function describeConfiguration({
  index,
  configuration,
}: Extract<NodeEvent, { kind: 'configuration-changed' }>): Line {
  const { voters, outgoing, learners } = configuration;
  const learnerText = learners.length === 0 ? '' : `; learners ${learners.join(', ')}`;
  const joint = outgoing.length === 0 ? '' : `; outgoing voters ${outgoing.join(', ')}`;
  return [
    'info',
    `Membership at entry ${index}: voters ${voters.join(', ')}${joint}${learnerText}`,
  ];
}

function describeSnapshot(event: SnapshotEvent): Line {
  switch (event.kind) {
    case 'flushed':
      return ['debug', `Flushed the queue state through entry ${event.index}`];
    case 'compacted':
      return ['debug', `Compacted the log through entry ${event.index}`];
    case 'snapshot-sending':
      return describeSending(event);
    case 'snapshot-sent':
      return event.installed
        ? ['info', `Node ${event.peer} installed the snapshot at entry ${event.index}`]
        : ['warn', `Node ${event.peer} did not install the snapshot: ${event.why}`];
    case 'snapshot-receiving':
      return ['info', `Receiving a snapshot at entry ${event.index} from node ${event.peer}`];
    case 'snapshot-refused':
      return ['error', `Rejected a snapshot from node ${event.peer}: ${event.reason}`];
    case 'snapshot-installed':
      return ['info', `Installed a snapshot at entry ${event.index}`];
    default:
      return event satisfies never;
  }
}

function describeSending(event: Extract<NodeEvent, { kind: 'snapshot-sending' }>): Line {
  const { index, peer, attempt = 1 } = event;
  const text = `Sending a snapshot at entry ${index} to node ${peer}`;
  if (attempt === 1) return ['info', text];
  const hint =
    'If the node keeps falling behind, check its link and disk, and raise --keep-log-bytes on the voters.';
  return ['warn', `${text} again (attempt ${attempt}). ${hint}`];
}

function describeDiskSpace(event: Extract<NodeEvent, { kind: 'room-changed' }>): Line {
  const [free, usable] = [event.freeBytes, event.roomBytes].map(
    (bytes) => `${Math.floor(bytes / 1_048_576)} MiB`,
  );
  if (event.room) return ['info', `Storage available: ${usable} (${free} free on disk)`];
  // Don't state that publishes are being rejected. The leader decides that based on the free space on all nodes, not
  // just on this node.
  const effect =
    'Publishes are rejected unless a majority of nodes have enough space. Consuming still works.';
  return ['error', `The disk is almost full (${free} free). ${effect}`];
}

function describeOpened(event: Extract<NodeEvent, { kind: 'opened' }>): Line {
  const { last, tornBytes, clean } = event;
  if (tornBytes > 0) {
    const text = `Truncated an incomplete write at the end of the log (${tornBytes} bytes, never acknowledged). The last entry is ${last}.`;
    return ['warn', text];
  }
  return [
    'info',
    `Opened the log${clean ? '' : ' after an unclean shutdown'} (last entry: ${last})`,
  ];
}

function describeRole({ role, term, leader }: Extract<NodeEvent, { kind: 'role-changed' }>): Line {
  if (role === 'leader') return ['info', `Became leader (term ${term})`];
  if (role === 'follower') {
    return leader === 0
      ? ['info', `Became follower with no known leader (term ${term})`]
      : ['info', `Following node ${leader} (term ${term})`];
  }
  return role === 'candidate'
    ? ['info', `Started an election (term ${term})`]
    : ['debug', `Started a pre-vote (term ${term})`];
}

/** Advice for the operator, keyed by the peer's rejection code. */
const HINTS: Readonly<Record<string, string>> = {
  instance:
    'This node is using a different data directory than before, so it cannot participate. Restart the node with its original directory, but never with a copy or a backup of it. If the original is lost, run "rrmq-node --join <url> --replaces <id>" with an empty directory.',
  removed:
    'This node was removed from the cluster. Stop the node. To rejoin as a new member, start the node with an empty --data-dir and --join <url>.',
  unauthenticated: 'Use the same cluster secret on all nodes.',
};

type RefusalEvent = Extract<
  NodeEvent,
  { kind: 'hello-refused' | 'refused-by-peer' | 'welcome-refused' }
>;

function describeRefusal({ kind, peer, refusal }: RefusalEvent): Line {
  const why = `${refusal.code}: ${refusal.text}`;
  if (kind === 'refused-by-peer') {
    const hint = HINTS[refusal.code];
    const more = hint === undefined ? '' : `. ${hint}`;
    return ['error', `Node ${peer} rejected this node (${why})${more}`];
  }
  return ['error', `Rejected a peer claiming to be node ${peer} (${why})`];
}

function peerName(peer: number | undefined): string {
  return peer === undefined ? 'an unidentified peer' : `node ${peer}`;
}
