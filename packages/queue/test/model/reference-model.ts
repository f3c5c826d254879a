import { FEATURES, has } from '@rrmq/contract/features';
import type { ClockStep } from '@rrmq/raft';
import { toBytes } from '../../src/bytes/layout.ts';
import type { AccessCommand } from '../../src/commands/client-tokens.ts';
import { type Command, commandFeature } from '../../src/commands/command.ts';
import type { CreateTopic } from '../../src/commands/create-topic.ts';
import type { DeleteTopic } from '../../src/commands/delete-topic.ts';
import type { CancelFlow } from '../../src/commands/flows.ts';
import type { PauseTopic } from '../../src/commands/pause-topic.ts';
import type { PlainCommand } from '../../src/commands/plain-commands.ts';
import type { RenewSecret } from '../../src/commands/renew-secret.ts';
import type { SetBudget } from '../../src/commands/set-budget.ts';
import type { TopicVersion, UpdateTopic } from '../../src/commands/update-topic.ts';
import { CLIENT_TOKENS_MAX, INITIAL_BUDGET, PRODUCERS_MAX } from '../../src/limits.ts';
import { type QueueResult, refused } from '../../src/results/result.ts';
import { KEY_SETTINGS, defaultKeySettings } from '../../src/settings/limit-settings.ts';
import {
  SETTINGS,
  defaultTopicSettings,
  hasJobSettings,
} from '../../src/settings/topic-settings.ts';
import { canDecode } from '../../src/versions.ts';
import type {
  ClientToken,
  ClientTokensView,
  LaneReport,
  MoveTask,
  OngoingView,
  PeekedMessage,
  SubscriptionsView,
  TopicStats,
  TopicView,
} from '../../src/views/queue-view.ts';
import type { Schedule } from '../../src/views/schedule-view.ts';
import { acceptChanges } from './accepting.ts';
import { advance, dueTimes, nextDue, wallMs } from './advance.ts';
import { cancelRedrive, describeTasks, purge, redrive } from './background-tasks.ts';
import { changeLeased, changeMessage } from './changing.ts';
import { replay } from './completing.ts';
import { addDeadCopies, startSorting } from './dead-letters.ts';
import { recordSteps, resumeJob } from './durable-steps.ts';
import { appendOutput } from './emitting.ts';
import { runFlowTasks } from './flow-turns.ts';
import { type StoredFlows, type StoredOutputs, flowsViewOf, outputsViewOf } from './flows-view.ts';
import { cancelFlow, endStepsOf, publishFlow, publishFlowBatch, releaseTimers } from './flows.ts';
import { describeJobData, startCounting } from './job-data.ts';
import { pauseKey, resumeKey } from './key-pauses.ts';
import { stepOfReview } from './key-review.ts';
import { cancelMove, redriveParked, startMove } from './moving.ts';
import { publish } from './publishing.ts';
import { findLostLeases, pop, receive, settleAll } from './receiving.ts';
import { remove } from './removing.ts';
import { once } from './requests.ts';
import { restoreOwnBackup, resumeRestored, skipIds } from './restoring.ts';
import { hasOversizedResult } from './result-sizes.ts';
import { advanceSchedules, onSchedule, putSchedule, replanSchedules } from './schedules.ts';
import { checkOwners } from './shared-rates.ts';
import { signal } from './signalling.ts';
import { type ReferenceState, nothingSpent } from './state.ts';
import { subscribe, subscriptionsOf, unsubscribe } from './subscriptions.ts';
import { ReferenceTopic } from './topic.ts';
import { finishFlowTasks } from './waiting-commands.ts';
import { addChildren } from './wide-calls.ts';

/**
 * The simplest possible implementation of `docs/internals/queue-rules.md`, for comparison in tests. It cannot read
 * backups.
 */
export class ReferenceModel {
  readonly #state: ReferenceState;

  constructor({ producersMax = PRODUCERS_MAX }: { producersMax?: number } = {}) {
    this.#state = {
      at: 0,
      version: FEATURES.base,
      aheadMs: 0,
      steppedMs: 0,
      limits: INITIAL_BUDGET,
      spent: nothingSpent(),
      evicting: new Map(),
      gaps: 0,
      topicsCreated: 0,
      topics: [],
      producers: [],
      producersMax,
      requests: [],
      secret: undefined,
      leftovers: [],
      tokens: [],
      lastOrder: 0,
      tokensRequired: false,
      subscriptions: [],
      schedules: new Map(),
      flowsCreated: 0,
      flows: new Map(),
      flowTasks: [],
      flowTurns: [],
    };
  }

  run(command: Command, at: number): QueueResult {
    this.#state.at = at;
    this.#state.spent = nothingSpent();
    const result = this.#run(command);
    addDeadCopies(this.#state);
    return result;
  }

  #run(command: Command): QueueResult {
    const { version } = this.#state;
    if (!canDecode(this.#state, commandFeature(command))) return refused('malformed-command');
    if (hasOversizedResult(version, command)) return refused('malformed-command');
    if (hasConflictingSettings(command)) return refused('malformed-command');
    switch (command.kind) {
      case 'raise-version':
        this.#state.version = Math.max(version, command.version);
        startCounting(this.#state);
        return { ok: true, kind: 'changed', created: command.version > version };
      case 'compare-states':
        return { ok: true, kind: 'states-compared' };
      case 'create-token':
      case 'delete-token':
      case 'require-tokens':
        return changeAccess(this.#state, command);
      case 'restore-begin':
      case 'restore-chunk':
      case 'restore-end':
        throw new Error('the reference model does not support restores');
      case 'resume-restored':
        return resumeRestored(this.#state, command);
      case 'once':
        return once(this.#state, command, () => this.#apply(command.command));
      default:
        return this.#apply(command);
    }
  }

  termStart(at: number, gapMs: number): void {
    this.#state.at = at;
    this.#state.gaps += gapMs;
  }

  /** Applies a clock adjustment. Leases are extended by `steppedMs`, while all other log time deadlines stay the same. */
  clocksSet(at: number, { steppedMs, aheadMs }: ClockStep): void {
    this.#state.at = at;
    this.#state.aheadMs = aheadMs;
    this.#state.steppedMs += steppedMs;
    for (const topic of this.#state.topics) extendLeases(topic, steppedMs);
  }

  /** Continues as a cluster with the same version, budget and clocks that has restored a backup of the current state. */
  restoreOwnBackup(isPaused = false): void {
    restoreOwnBackup(this.#state, isPaused);
  }

  topics(): string[] {
    return this.#state.topics.map(({ name }) => name);
  }

  stats(topic: string): TopicStats | undefined {
    const found = this.#find(topic);
    return found && { ...found.stats(), ...describeJobData(this.#state, found) };
  }

  ongoing(topic: string): OngoingView | undefined {
    const found = this.#find(topic);
    return found && describeTasks(found);
  }

  moves(topic: string): readonly MoveTask[] | undefined {
    return this.#find(topic)?.moves.slice();
  }

  topic(topic: string): Omit<TopicView, 'createdAt'> | undefined {
    const found = this.#find(topic);
    if (found === undefined) return undefined;
    const { name, number, version, settings, paused } = found;
    const keys = Array.from(found.pausedKeys, ([key, { since, end }]) => ({
      key,
      since,
      until: end === Infinity ? undefined : end,
    }));
    return {
      name,
      number,
      version,
      settings,
      paused,
      ...(keys.length > 0 && { pausedKeys: keys }),
    };
  }

  /** Returns the publish time of the oldest ready, leased or delayed message. */
  oldestPublishedAt(topic: string): number | undefined {
    return this.#find(topic)?.live()[0]?.message.publishedAt;
  }

  available(topic: string): number {
    return this.#find(topic)?.available(this.#state.at) ?? 0;
  }

  findLostLeases(topic: string, report: LaneReport): Buffer[] {
    const found = this.#find(topic);
    return found === undefined ? [] : findLostLeases(this.#state, found, report);
  }

  poppable(topic: string): boolean {
    const found = this.#find(topic);
    if (found === undefined || found.paused.receiving) return false;
    const next = found.first();
    return next !== undefined && found.mayStart(next) && found.deliverable(this.#state.at) > 0;
  }

  nextDue(): number | undefined {
    return nextDue(this.#state);
  }

  get tokens(): Pick<ClientTokensView, 'required' | 'list'> {
    const { tokens, tokensRequired: required } = this.#state;
    return { required, list: () => tokens };
  }

  subscriptions(topic: string): SubscriptionsView | undefined {
    return this.#find(topic) && subscriptionsOf(this.#state, topic);
  }

  /** Returns all schedules, sorted by name. */
  schedules(): Schedule[] {
    const all = Array.from(this.#state.schedules.values(), ({ schedule }) => schedule);
    return all.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  get hasSecret(): boolean {
    return this.#state.secret !== undefined;
  }

  get flows(): StoredFlows {
    return flowsViewOf(this.#state);
  }

  get outputs(): StoredOutputs {
    return outputsViewOf(this.#state);
  }

  /** Returns the completed messages of a topic, newest first. */
  completed(topic: string): PeekedMessage[] {
    return this.#find(topic)?.history() ?? [];
  }

  /** Returns the live messages and dead letters of a topic in sequence order. */
  messages(topic: string): PeekedMessage[] {
    return this.#find(topic)?.messages(this.#state) ?? [];
  }

  #find(topic: string): ReferenceTopic | undefined {
    return this.#state.topics.find(({ name }) => name === topic);
  }

  #apply(command: PlainCommand): QueueResult {
    if (!finishFlowTasks(this.#state, command)) return refused('dependents-pending');
    if (command.kind === 'store-response')
      return { ok: true, kind: 'response-stored', response: command.response };
    if (command.kind === 'advance') return advance(this.#state);
    if (command.kind === 'set-budget' || command.kind === 'renew-secret')
      return configure(this.#state, command);
    if (command.kind === 'skip-ids') return skipIds(this.#state, command);
    if (command.kind === 'create-topic') return this.#create(command);
    if (command.kind === 'put-schedule') return putSchedule(this.#state, command);
    if (command.kind === 'advance-schedules') return advanceSchedules(this.#state, command);
    if (command.kind === 'replan-schedules') return replanSchedules(this.#state, command);
    if (command.kind === 'publish-flow') return publishFlow(this.#state, command);
    if (command.kind === 'publish-flow-batch') return publishFlowBatch(this.#state, command);
    if (command.kind === 'cancel-flow') return this.#cancelFlow(command);
    if (command.kind === 'subscribe') return subscribe(this.#state, command);
    if (command.kind === 'unsubscribe') return unsubscribe(this.#state, command);
    if ('name' in command && command.kind !== 'signal') return onSchedule(this.#state, command);
    const topic = this.#find(command.topic);
    if (topic === undefined) return refused('unknown-topic');
    const state = this.#state;
    switch (command.kind) {
      case 'update-topic':
        return update(topic, command, state);
      case 'delete-topic':
        return this.#delete(topic, command);
      case 'pause-topic':
        return pause(state, topic, command);
      case 'pause-key':
        if (!command.paused) resumeKey(topic, command.key);
        else if (!pauseKey(state, topic, command.key)) return refused('too-many-paused-keys');
        return { ok: true, kind: 'topic-paused', topicNumber: topic.number };
      case 'publish':
        return publish(state, topic, command);
      case 'pop':
        return pop(state, topic);
      case 'receive':
        return receive(state, topic, command);
      case 'settle': {
        const settled = settleAll(state, topic, command.settle, command.late);
        return { ok: true, kind: 'settled', topicNumber: topic.number, settled };
      }
      case 'redrive': {
        const result = (command.parked ? redriveParked : redrive)(state, topic, command);
        if (result.ok && command.fromStep !== undefined) runFlowTasks(state);
        return result;
      }
      case 'cancel-redrive':
        return cancelRedrive(topic);
      case 'start-move':
        return startMove(state, topic, command);
      case 'cancel-move':
        return cancelMove(topic, command);
      case 'purge':
        return purge(state, topic, command);
      case 'remove': {
        const result = remove(state, topic, command);
        if (result.ok && topic.hasSteps && has(state, 'durableSteps')) runFlowTasks(state);
        return result;
      }
      case 'record-steps':
        return recordSteps(state, topic, command);
      case 'add-children':
        return addChildren(state, topic, command);
      case 'resume-job':
        return resumeJob(state, topic, command);
      case 'signal':
        return signal(state, topic, command);
      case 'accept-changes':
        return acceptChanges(state, topic, command);
      case 'append-output':
        return appendOutput(state, topic, command);
      case 'replay':
        return replay(state, topic, command);
      case 'change-leased':
        return changeLeased(state, topic, command);
      case 'change-message':
        return changeMessage(state, topic, command);
      default:
        return command satisfies never;
    }
  }

  #cancelFlow(command: CancelFlow): QueueResult {
    const result = cancelFlow(this.#state, command);
    if (result.ok && has(this.#state, 'durableSteps')) runFlowTasks(this.#state);
    return result;
  }

  #create({ topic: name, settings = defaultTopicSettings }: CreateTopic): QueueResult {
    if (this.#find(name) !== undefined) return refused('topic-exists');
    const refusal = checkOwners(this.#state.topics, name, settings);
    if (refusal !== undefined) return refusal;
    this.#state.topicsCreated += 1;
    const { topicsCreated: topicNumber } = this.#state;
    this.#state.topics.push(new ReferenceTopic(name, topicNumber, settings, this.#state));
    return { ok: true, kind: 'topic-created', topicNumber };
  }

  #delete(topic: ReferenceTopic, { expected }: DeleteTopic): QueueResult {
    if (isWrongVersion(topic, expected)) return refused('version-mismatch');
    const refusal = checkOwners(this.#state.topics, topic.name, undefined);
    if (refusal !== undefined) return refusal;
    const { number: topicNumber, held } = topic;
    const state = this.#state;
    state.leftovers.push(...dueTimes(state, topic));
    state.topics = state.topics.filter((each) => each !== topic);
    state.evicting.delete(topic);
    endStepsOf(state, topic);
    state.producers = state.producers.filter((each) => each.topicNumber !== topicNumber);
    state.subscriptions = state.subscriptions.filter(
      (each) => (each.keepIfMissing ?? each.topic !== topic.name) && each.source !== topic.name,
    );
    for (const other of state.topics) {
      if (other.redriving?.target === topic) other.redriving = undefined;
    }
    return { ok: true, kind: 'topic-deleted', topicNumber, messages: held.length };
  }
}

function extendLeases(topic: ReferenceTopic, ms: number): void {
  for (const held of topic.leased()) {
    const { status } = held;
    if (status.state !== 'leased') continue;
    const { lease } = status;
    const [endsAt, registeredAt] = [lease.endsAt + ms, lease.registeredAt + ms];
    topic.move(held, { state: 'leased', lease: { ...lease, endsAt, registeredAt } });
  }
}

/** Returns whether a command combines `keys.byPriority` with held keys or with eviction. */
function hasConflictingSettings(command: Command): boolean {
  if (command.kind === 'once') return hasConflictingSettings(command.command);
  if (!('settings' in command) || !command.settings?.keys?.byPriority) return false;
  const { keys, limits } = command.settings;
  return keys.holdWhileWaiting === true || ['drop-oldest', 'dead-letter'].includes(limits.overflow);
}

function update(
  topic: ReferenceTopic,
  { settings, expected }: UpdateTopic,
  { at, limits, counting, topics }: ReferenceState,
): QueueResult {
  if (isWrongVersion(topic, expected)) return refused('version-mismatch');
  const { settings: before } = topic;
  const hasBacklog = topic.held.some(
    ({ message, status }) => message.key !== undefined && status.state === 'ready',
  );
  if (hasBacklog && Boolean(settings.keys?.byPriority) !== Boolean(before.keys?.byPriority))
    return refused('keyed-backlog');
  const refusal = checkOwners(topics, topic.name, settings);
  if (refusal !== undefined) return refusal;
  if (!toBytes(SETTINGS, settings).equals(toBytes(SETTINGS, before))) {
    topic.version += 1;
    topic.use(at, 0);
    const isLowered =
      (settings.retention?.maxBytes ?? Infinity) < (before.retention?.maxBytes ?? Infinity);
    topic.limitsEarlier ||= counting !== undefined && topic.hasSteps && isLowered;
    topic.settings = settings;
    topic.quota.configure(settings.rates, at);
    topic.usesJobs ||= hasJobSettings(settings);
    startSorting(topic, at);
    topic.use(at, 0);
  }
  const [keys, keysBefore] = [
    settings.keys ?? defaultKeySettings,
    before.keys ?? defaultKeySettings,
  ];
  if (!toBytes(KEY_SETTINGS, keys).equals(toBytes(KEY_SETTINGS, keysBefore))) {
    topic.reviewing = { sequence: 0, key: '', nextAt: at };
    stepOfReview(topic, at, limits.steps);
  }
  return { ok: true, kind: 'topic-updated', topicNumber: topic.number, version: topic.version };
}

function configure(state: ReferenceState, command: SetBudget | RenewSecret): QueueResult {
  if (command.kind === 'set-budget') state.limits = command.limits;
  else state.secret = Buffer.from(command.secret);
  return { ok: true, kind: 'changed', created: false };
}

function pause(state: ReferenceState, topic: ReferenceTopic, command: PauseTopic): QueueResult {
  const { publishing, receiving } = command;
  if (receiving === false) topic.quota.pausedUntil = 0;
  if (publishing !== undefined) topic.paused = { ...topic.paused, publishing };
  if (receiving === true && topic.hasSteps && has(state, 'lastingTimerHolds')) {
    const { byRestore, ...paused } = topic.paused;
    topic.paused = { ...paused, receiving, ...(byRestore && { holdsTimers: true }) };
  } else if (receiving !== undefined) {
    releaseTimers(state, [topic]);
    topic.paused = { publishing: topic.paused.publishing, receiving };
  }
  return { ok: true, kind: 'topic-paused', topicNumber: topic.number };
}

const isWrongVersion = (topic: ReferenceTopic, expected: TopicVersion | undefined): boolean =>
  expected !== undefined &&
  (expected.number !== topic.number || expected.version !== topic.version);

/** Applies an access control command. */
function changeAccess(state: ReferenceState, command: AccessCommand): QueueResult {
  const { tokens } = state;
  const known = command.kind !== 'require-tokens' && tokens.some(({ id }) => id === command.id);
  switch (command.kind) {
    case 'create-token': {
      if (known) return refused('token-exists');
      const [first] = tokens.length < CLIENT_TOKENS_MAX ? [] : expired(state);
      if (tokens.length >= CLIENT_TOKENS_MAX && first === undefined) {
        return refused('too-many-tokens');
      }
      const { id, name, scopes, expiresAt } = command;
      const digest = Buffer.from(command.digest);
      const others = tokens.filter((each) => each !== first);
      state.lastOrder += 1;
      const { lastOrder: order } = state;
      const createdAt = wallMs(state);
      state.tokens = [...others, { id, order, name, digest, scopes, createdAt, expiresAt }];
      return { ok: true, kind: 'token-created', tokens: state.tokens.length };
    }
    case 'delete-token':
      if (!known) return refused('unknown-token');
      state.tokens = tokens.filter(({ id }) => id !== command.id);
      if (state.tokens.length === 0) state.lastOrder = 0;
      return { ok: true, kind: 'token-deleted', tokens: state.tokens.length };
    case 'require-tokens':
      state.tokensRequired = command.required;
      return { ok: true, kind: 'tokens-required', tokens: tokens.length };
    default:
      return command satisfies never;
  }
}

/** Returns the expired tokens, earliest expiry first. */
const expired = (state: ReferenceState): ClientToken[] =>
  state.tokens
    .filter(({ expiresAt = Infinity }) => expiresAt <= wallMs(state))
    .toSorted((a, b) => (a.expiresAt ?? 0) - (b.expiresAt ?? 0));
