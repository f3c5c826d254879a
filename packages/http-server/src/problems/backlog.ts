// Explains why ready messages are not delivered. The diagnoses of a topic and of a job share these rules.
import type { Diagnosis } from '@rrmq/contract/internal';
import {
  type BlockedKey,
  IN_FLIGHT_MAX,
  type KeyPause,
  type LimitKind,
} from '@rrmq/queue/internal';
import { findJobId } from '../json/job-ids.ts';
import { timeText } from '../json/message-text.ts';
import { logTimeOf } from '../node/serving-node.ts';
import { quote } from '../replies/error-text.ts';
import type { Call } from '../request/call.ts';
import { type Backlog, describeSpacing, describeStarts, explainRate } from './rate-holds.ts';
import { CALL_OUTSIDE_STEPS, mayBlockSender } from './waiting-descendants.ts';
import { formatCount, formatDoubledRate, formatNumber, formatRate, shellWord } from './wording.ts';

/** The topic that a request asks about. */
export interface Subject extends Backlog {
  readonly call: Call;
}

export interface ReadyJob {
  readonly key?: string | undefined;
  readonly sequence: number;
}

const setCommand = ({ topic }: Backlog, options: string): string =>
  `rrmq topic set ${shellWord(topic.name)} ${options}`;

const doubled = (concurrency: number): number => Math.min(concurrency * 2, IN_FLIGHT_MAX);

export function explainPause(
  { topic }: Pick<Subject, 'topic'>,
  what: 'receiving' | 'publishing',
): Diagnosis | undefined {
  if (!topic.paused[what]) return undefined;
  if (what === 'receiving' && topic.paused.byRestore) {
    return {
      cause: 'paused',
      summary: 'A restore has paused receiving, so the topic delivers no jobs.',
      advice:
        'Review the jobs and tokens, and send lost signals again. Then resume everything that the restore paused.',
      command: 'rrmq backup resume',
    };
  }
  return {
    cause: 'paused',
    summary:
      what === 'receiving'
        ? 'Receiving is paused, so the topic delivers no jobs.'
        : 'Publishing is paused, so the topic accepts no jobs.',
    advice: `Resume ${what}.`,
    command: `rrmq topic resume ${shellWord(topic.name)} --only ${what}`,
  };
}

/** Returns the limit that has just held the backlog. It holds again as soon as a worker takes the next job. */
export const findRecentLimit = ({ call: { node }, topic }: Backlog): LimitKind | undefined =>
  node.queue.obstacles.recentLimit(topic.name, logTimeOf(node));

/** Explains the pause or the limit that holds a ready job, if one does. */
export function explainObstacle(
  subject: Backlog,
  { key, sequence }: ReadyJob,
): Diagnosis | undefined {
  const { obstacles } = subject.call.node.queue;
  const explainOwnKey = (recent?: LimitKind): Diagnosis | undefined => {
    const blocked =
      key === undefined ? undefined : obstacles.blockedKey(subject.topic.name, key, recent);
    return blocked && preferLaterRate(subject, explainKey(subject, blocked), sequence);
  };
  // A key that was at its limit only a moment ago comes last, because the topic's rate may hold the job for hours.
  return (
    explainPause(subject, 'receiving') ??
    explainOwnKey() ??
    explainTopicLimit(subject, sequence) ??
    explainOwnKey(findRecentLimit(subject))
  );
}

/** Replaces the explanation of a key's rate if the topic's rate, or its pause by a handler, holds the job for longer. */
export function preferLaterRate(subject: Backlog, ofKey: Diagnosis, sequence?: number): Diagnosis {
  if (ofKey.cause !== 'key-rate-limit' || ofKey.until === undefined) return ofKey;
  const ofTopic = explainRate(subject, sequence, false);
  const isLater =
    ofTopic?.until !== undefined && Date.parse(ofTopic.until) > Date.parse(ofKey.until);
  return isLater ? ofTopic : ofKey;
}

export function explainTopicLimit(subject: Backlog, sequence?: number): Diagnosis | undefined {
  const { topic, stats } = subject;
  const { concurrency = Infinity, limits } = topic.settings;
  const backlog = formatCount(stats.ready, 'ready job');
  const leasesMax = Math.min(concurrency, limits.maxInFlight);
  const recent = findRecentLimit(subject);
  if (stats.leased >= leasesMax || recent === 'concurrency') {
    const [setting, flag] =
      concurrency === leasesMax
        ? ['concurrency', '--concurrency']
        : ['limits.maxInFlight', '--max-in-flight'];
    return {
      cause: 'concurrency-limit',
      summary: `The topic's limit of ${formatCount(leasesMax, 'job')} in flight holds back ${backlog}.`,
      advice: 'Raise the limit, or make the handler faster.',
      command: setCommand(subject, `${flag} ${doubled(leasesMax)}`),
      setting,
    };
  }
  return explainRate(subject, sequence, recent === 'rate');
}

export function explainConsumers({ call: { node }, topic: { name }, stats }: Backlog): Diagnosis {
  const backlog = formatCount(stats.ready, 'ready job');
  if (node.receives.waitingFor(name) > 0)
    return { cause: 'none', summary: 'A consumer is about to receive the ready jobs.' };
  if (stats.leased > 0) {
    return {
      cause: 'workers-busy',
      summary: `All workers are busy, with ${formatCount(stats.leased, 'job')} in flight and ${backlog}.`,
      advice: 'Start more workers, or raise their concurrency.',
      command: `rrmq work ${shellWord(name)} -- <program>`,
    };
  }
  // A consumer that polls without waiting is invisible between its requests.
  const wasActive = (node.queue.activity(name, logTimeOf(node))?.rates.deliveredPerSecond ?? 0) > 0;
  return {
    cause: 'no-consumer',
    summary: `No consumer is receiving the topic's ${backlog}${wasActive ? ', although one was active within the last minute' : ''}.`,
    advice: 'Start a worker, or check that your workers use this topic name.',
    command: `rrmq work ${shellWord(name)} -- <program>`,
  };
}

/** Returns the fields that point at a message, if the client may read the message. */
export function pointAt(
  { call: { grant, node }, topic }: Backlog,
  sequence: number | undefined,
): Pick<Diagnosis, 'messageId' | 'until'> {
  if (sequence === undefined || !grant.may('read', topic.name)) return {};
  const { state, until } = node.queue.message(topic.name, sequence) ?? {};
  return {
    messageId: findJobId(node.queue, topic.number, sequence),
    ...(state === 'delayed' && until !== undefined && { until: timeText(until, node.queue) }),
  };
}

export const runNowCommand = ({ topic }: Pick<Subject, 'topic'>, id = '<id>'): string =>
  `rrmq change ${shellWord(topic.name)} ${id} --delay 0s`;

/** Returns the command that ends the backoff of a failed job, or of its failed step. */
export const retryNowCommand = (
  subject: Pick<Subject, 'topic'>,
  isStep: boolean,
  id = '<id>',
): string =>
  isStep
    ? `rrmq jobs run-now ${shellWord(subject.topic.name)} ${id} --state step-retrying`
    : runNowCommand(subject, id);

export const findKeyPause = (
  { topic }: Pick<Subject, 'topic'>,
  key: string | undefined,
): KeyPause | undefined => topic.pausedKeys?.find((each) => each.key === key);

/** Explains a paused key. `effect` ends the sentence. */
export function explainKeyPause(
  { call: { grant, node }, topic }: Backlog,
  { key, until }: KeyPause,
  effect: string,
): Diagnosis {
  const mayRead = grant.may('read', topic.name);
  const end = until === undefined ? undefined : timeText(until, node.queue);
  const state = end === undefined ? 'is paused' : `was paused by a handler until ${end}`;
  return {
    cause: 'key-paused',
    summary: `${mayRead ? `Key ${quote(key)}` : 'One key'} ${state}, ${effect}.`,
    advice:
      end === undefined
        ? 'Resume the key if the pause is no longer needed.'
        : 'Wait for the pause to end, or resume the key if its jobs can run again.',
    command: `rrmq topic resume ${shellWord(topic.name)} --key ${mayRead ? shellWord(key, 'key') : '<key>'}`,
    ...(mayRead && { key }),
    ...(end !== undefined && { until: end }),
  };
}

/** Explains a key that is paused or at a limit. `heldBack` is the number of messages to explain, which can include other keys. */
export function explainKey(
  subject: Backlog,
  blocked: BlockedKey,
  heldBack = blocked.ready,
): Diagnosis {
  const { key, ready, limits, by, holder, hasException, refillAt } = blocked;
  const mayRead = subject.call.grant.may('read', subject.topic.name);
  const fields = { ...(mayRead && { key }), ...pointAt(subject, holder) };
  const isMainKey = ready * 2 > heldBack;
  const name = mayRead ? `Key ${quote(key)}` : 'One key';
  const others =
    heldBack > ready ? `, and other keys hold back ${formatNumber(heldBack - ready)} more` : '';
  const backlog = `${formatCount(ready, 'ready job')}${others}`;
  const forKey =
    isMainKey || hasException ? `--for-key ${mayRead ? shellWord(key, 'key') : '<key>'} ` : '';
  const pause = findKeyPause(subject, key);
  if (pause !== undefined) return explainKeyPause(subject, pause, `which holds back ${backlog}`);
  if (by === 'hold') {
    return {
      cause: 'blocked-key',
      summary: `${name} is reserved for an unfinished durable job, which holds back ${backlog}.`,
      advice: 'Check what that job is waiting for, or cancel it.',
      command: `rrmq show ${shellWord(subject.topic.name)} ${fields.messageId ?? '<id>'}`,
      setting: subject.topic.settings.keys?.holdWhileWaiting
        ? 'keys.holdWhileWaiting'
        : 'keys.holdDuringCalls',
      ...fields,
    };
  }
  if (by === 'retry') {
    const isStep =
      holder !== undefined &&
      subject.call.node.queue.message(subject.topic.name, holder)?.state === 'waiting';
    return {
      cause: 'blocked-key',
      summary: `${name} is waiting to retry a failed job, which holds back ${backlog}.`,
      // The failed job can be healthy, so canceling it could lose good work.
      advice:
        "Fix the cause of the job's error, and then retry the job. If it ran in a batch, the cause can be a later job of the key, which the retries isolate with smaller batches.",
      command: retryNowCommand(subject, isStep, fields.messageId),
      setting: 'backoff.maxMs',
      ...fields,
    };
  }
  if (by === 'rate' && limits.rate !== null) {
    const until = refillAt === undefined ? undefined : timeText(refillAt, subject.call.node.queue);
    const starts = until === undefined ? '' : ` ${describeStarts(limits.rate, until, ready)}`;
    return {
      cause: 'key-rate-limit',
      summary: `${name} has a rate limit of ${formatRate(limits.rate)}, which holds back ${backlog}. ${describeSpacing(limits.rate)}${starts}`,
      advice:
        'Wait, or raise the rate limit per key. A larger burst also lets jobs start sooner, but a period can then exceed the limit.',
      command: setCommand(subject, `${forKey}--key-rate ${formatDoubledRate(limits.rate)}`),
      setting: hasException ? 'keys.exceptions' : 'keys.rate',
      ...fields,
      ...(until !== undefined && { until }),
    };
  }
  const { topic, call } = subject;
  if (holder !== undefined && mayBlockSender(call.node.queue, topic.name, holder)) {
    return {
      cause: 'blocked-key',
      summary: `${name} is taken by a running job whose descendant waits for a signal, which holds back ${backlog}.`,
      advice: CALL_OUTSIDE_STEPS,
      command: `rrmq show ${shellWord(topic.name)} ${fields.messageId ?? '<id>'}`,
      ...fields,
    };
  }
  const concurrency = limits.concurrency ?? IN_FLIGHT_MAX;
  return {
    cause: ready * 2 > subject.stats.ready ? 'dominant-key' : 'key-concurrency-limit',
    summary: `${name} runs only ${formatCount(concurrency, 'job')} at a time, which holds back ${backlog}.`,
    advice: `Raise the concurrency per key${concurrency === 1 ? ' if the jobs do not have to run in order' : ''}.`,
    command: setCommand(subject, `${forKey}--key-concurrency ${doubled(concurrency)}`),
    setting: hasException ? 'keys.exceptions' : 'keys.concurrency',
    ...fields,
  };
}
