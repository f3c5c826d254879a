// Combines the events of all nodes into a history of leaders, outages and failover times.
import type { ClusterSample } from '@rrmq/contract/internal';

/** A cluster event. Which optional fields are present depends on its `kind`. */
export type RaftEvent = ClusterSample['events'][number] & {
  readonly role?: string;
  readonly term?: number;
  readonly leader?: number | null;
  readonly peer?: number;
  readonly candidate?: number;
  readonly channel?: string;
  readonly installed?: boolean;
  readonly room?: boolean;
  readonly gapMs?: number;
  readonly writeMs?: number;
  readonly clocks?: readonly { readonly id: number }[];
  readonly members?: readonly { readonly id: number; readonly role: string }[];
};

/** Only this many recent events are kept, because the page may stay open for weeks. */
const EVENTS_MAX = 2000;

export const timeOf = ({ at }: RaftEvent): number => Date.parse(at);

/** Merges new events in time order. Removes duplicates, because a node resends all its events when the page reconnects. */
export function withEvents(
  known: readonly RaftEvent[],
  added: readonly RaftEvent[],
): readonly RaftEvent[] {
  if (added.length === 0) return known;
  const all = new Map(
    [...known, ...added].map((event) => [`${event.node} ${event.number}`, event]),
  );
  return [...all.values()]
    .toSorted((a, b) => timeOf(a) - timeOf(b) || a.number - b.number)
    .slice(-EVENTS_MAX);
}

export interface Term {
  readonly term: number;
  readonly leader: number;
  readonly electedMs: number;
  /** How this leader took over. Undefined for the first leader, and for a leader that has restarted since its election. */
  readonly failover: Failover | undefined;
}

interface Failover {
  readonly from: number;
  /**
   * Why the previous leader was replaced: its process exited (`gone`), its heartbeats stopped (`silent`), or it
   * transferred leadership (`handed-over`).
   */
  readonly cause: 'gone' | 'silent' | 'handed-over';
  /** Time from the first sign of a problem until the election was won, as measured by the new leader. */
  readonly tookMs: number;
}

const isRole = ({ kind }: RaftEvent): boolean => kind === 'role-changed' || kind === 'started';

/** Returns the terms that had a leader, in ascending order. */
export function termsOf(events: readonly RaftEvent[]): Term[] {
  const elections = new Map<number, RaftEvent>();
  for (const event of events.filter(isRole)) {
    const { term = 0, leader, node } = event;
    // Prefer the election event from the leader itself, because a follower's clock may differ from the leader's.
    if (leader && (!elections.has(term) || leader === node)) elections.set(term, event);
  }
  return [...elections]
    .toSorted(([a], [b]) => a - b)
    .map(([term, event]) => ({
      term,
      leader: event.leader ?? 0,
      electedMs: timeOf(event),
      failover: event.leader === event.node ? failoverBefore(event, events) : undefined,
    }));
}

/** Maximum time between a lost connection and the start of an election for the two to be treated as related. */
const RELATED_MS_MAX = 1000;

function failoverBefore(elected: RaftEvent, events: readonly RaftEvent[]): Failover | undefined {
  const own = events.filter(({ node, number }) => node === elected.node && number < elected.number);
  const followed = own.findLastIndex(
    (event) => event.kind === 'started' || (isRole(event) && event.leader),
  );
  const from = own[followed]?.leader;
  const since = own.slice(followed + 1);
  const firstRoleChange = since.find(isRole);
  if (!from || firstRoleChange === undefined) return undefined;
  const signs = since.filter(
    (event) =>
      event.peer === from &&
      (event.kind === 'stream-lost' || event.kind === 'peer-gone') &&
      timeOf(firstRoleChange) - timeOf(event) <= RELATED_MS_MAX,
  );
  const tookMs = timeOf(elected) - Math.min(...[firstRoleChange, ...signs].map(timeOf));
  if (signs.some(({ kind }) => kind === 'peer-gone')) return { from, cause: 'gone', tookMs };
  // An election without a pre-vote can only be the result of a leadership transfer.
  const isTransfer = !since.some(({ role }) => role === 'pre-candidate');
  return { from, cause: isTransfer ? 'handed-over' : 'silent', tookMs };
}

export interface Span {
  /**
   * The node's state during this span. The state is `unknown` for a former leader that has not yet reported its new
   * role.
   */
  readonly state: 'leader' | 'follower' | 'candidate' | 'gone' | 'unknown';
  readonly fromMs: number;
  /** End of the span, or `Infinity` if the span is ongoing. */
  readonly toMs: number;
}

/**
 * Returns a node's states over time. Periods for which the node reported no events are filled in from the events of
 * other nodes.
 */
export function spansOf(node: number, events: readonly RaftEvent[]): Span[] {
  const changes: Omit<Span, 'toMs'>[] = [];
  let [role, term, isGone] = [undefined as Span['state'] | undefined, 0, false];
  for (const event of events) {
    const eventTerm = event.term ?? 0;
    if (event.node === node && isRole(event)) {
      role = event.role === 'leader' || event.role === 'follower' ? event.role : 'candidate';
      [term, isGone] = [eventTerm, false];
    } else if (isRole(event) && event.leader && eventTerm > term) {
      if (event.leader === node) [role, term, isGone] = ['leader', eventTerm, false];
      else if (role === 'leader') role = 'unknown';
    } else if (event.peer === node && event.kind === 'peer-gone') isGone = true;
    else if (event.peer === node && event.kind === 'stream-opened') isGone = false;
    const state = isGone ? 'gone' : role;
    if (state !== undefined && state !== changes.at(-1)?.state)
      changes.push({ state, fromMs: timeOf(event) });
  }
  return changes.map((change, index) => ({
    ...change,
    toMs: changes[index + 1]?.fromMs ?? Infinity,
  }));
}

/** Drops repeated `peer-gone` events. A node emits the event again when the restarted peer reconnects. */
export function withoutRepeats(events: readonly RaftEvent[]): RaftEvent[] {
  const last = new Map<string, string>();
  return events.filter(({ node, peer, kind }) => {
    const before = last.get(`${node} ${peer}`);
    last.set(`${node} ${peer}`, kind);
    return kind !== 'peer-gone' || before !== kind;
  });
}

export interface EventDescription {
  readonly mark: 'election' | 'vote' | 'loss' | 'snapshot' | 'members' | 'none';
  readonly text: string;
}

/**
 * Returns a description of an event, worded to follow "Node N". Returns `undefined` for events about a peer's bulk
 * connection, because the main connection produces the same events.
 */
export function describe(event: RaftEvent): EventDescription | undefined {
  const { kind, peer, term } = event;
  const description = (mark: EventDescription['mark'], text: string): EventDescription => ({
    mark,
    text,
  });
  if (event.channel === 'bulk') return undefined;
  const descriptions: Readonly<Record<string, () => EventDescription>> = {
    started: () => description('none', 'started'),
    'role-changed': () => describeRole(event),
    voted: () =>
      description(
        'vote',
        `voted for ${event.candidate === event.node ? 'itself' : `node ${event.candidate}`} in term ${term}`,
      ),
    'peer-gone': () => description('loss', `detected that node ${peer} is down`),
    'stream-lost': () => description('loss', `lost its connection to node ${peer}`),
    'stream-opened': () => description('none', `connected to node ${peer}`),
    stalled: () => description('loss', `stalled for ${Math.round(event.gapMs ?? 0)} ms`),
    'configuration-changed': () =>
      description(
        'members',
        `changed its member list to ${event.members?.map(({ id, role }) => (role === 'voter' ? id : `${id} (${role})`)).join(', ')}`,
      ),
    'snapshot-sending': () => description('snapshot', `started sending a snapshot to node ${peer}`),
    'snapshot-sent': () =>
      description(
        'snapshot',
        `${event.installed ? 'sent' : 'failed to send'} a snapshot to node ${peer}`,
      ),
    'snapshot-receiving': () =>
      description('snapshot', `started receiving a snapshot from node ${peer}`),
    'snapshot-refused': () => description('snapshot', `rejected a snapshot from node ${peer}`),
    'snapshot-installed': () => description('snapshot', 'installed a snapshot'),
    'slow-disk': () =>
      description('loss', `waited ${Math.round(event.writeMs ?? 0)} ms for a disk write`),
    'room-changed': () =>
      event.room
        ? description('none', 'has enough disk space again')
        : description('loss', 'is low on disk space'),
    'store-full': () => description('loss', 'ran out of space for its state store'),
    'clocks-differ': () =>
      description(
        'none',
        event.clocks?.length
          ? `detected clock skew on node ${event.clocks.map(({ id }) => id).join(', ')}`
          : 'reported that all clocks are in sync',
      ),
  };
  return descriptions[kind]?.() ?? description('none', kind);
}

function describeRole({ role, term, leader }: RaftEvent): EventDescription {
  if (role === 'leader') return { mark: 'none', text: `became the leader in term ${term}` };
  if (role === 'candidate')
    return { mark: 'election', text: `started an election for term ${term}` };
  if (role === 'pre-candidate')
    return { mark: 'loss', text: 'stopped receiving heartbeats and started a pre-vote' };
  return {
    mark: 'none',
    text: leader
      ? `started following node ${leader} in term ${term}`
      : `became a follower with no known leader in term ${term}`,
  };
}
