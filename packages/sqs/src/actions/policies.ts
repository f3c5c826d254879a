// Redrive policies, and the policies that limit which queues may use a dead-letter queue.
import type { TopicSettings } from '@rrmq/queue';
import { FAILURES_MAX, withRetryLimits } from '@rrmq/queue/internal';
import { shown } from '../errors.ts';
import { invalidValue } from '../messages/validation.ts';
import { type Queue, isFifo, queueArn, queueInArn } from './queue-lookup.ts';
import { storedValue } from './topic-tags.ts';

/** Maximum length of a JSON attribute as sent. It leaves room for whitespace in the largest policy. */
const JSON_LENGTH_MAX = 65_536;
const ALLOWED_SOURCES_MAX = 10;

export type JsonObject = Readonly<Record<string, unknown>>;

/** Returns `undefined` unless the text is a JSON object that can be serialized again. */
export function parseJsonObject(text: string): JsonObject | undefined {
  try {
    const value: unknown = text.length <= JSON_LENGTH_MAX ? JSON.parse(text) : undefined;
    return JSON.stringify(value ?? null).startsWith('{') ? (value as JsonObject) : undefined;
  } catch {
    return undefined;
  }
}

export function redrivePolicyOf({ context, settings }: Queue): string | undefined {
  const { deadLetterTo, maxFailures } = withRetryLimits(settings);
  if (deadLetterTo === undefined || maxFailures === Infinity) return undefined;
  const deadLetterTargetArn = queueArn(context, deadLetterTo.topic);
  return JSON.stringify({ deadLetterTargetArn, maxReceiveCount: maxFailures });
}

/** Applies a redrive policy, or removes the policy if the text is empty. */
export function withRedrivePolicy(text: string, { context, name, settings }: Queue): TopicSettings {
  const { deadLetterTo, maxFailuresSource: _replaced, ...rest } = settings;
  if (text === '')
    return deadLetterTo === undefined ? settings : { ...rest, maxFailures: Infinity };
  const reject = (reason: string): Error => invalidValue('RedrivePolicy', text, reason);
  const policy = parseJsonObject(text);
  if (policy === undefined) throw reject('Redrive policy is not a valid JSON map.');
  const { deadLetterTargetArn: arn, maxReceiveCount: count, ...others } = policy;
  if (arn === undefined || count === undefined) {
    const missing = count === undefined ? 'maxReceiveCount' : 'deadLetterTargetArn';
    throw reject(`Redrive policy does not contain mandatory attribute: ${missing}.`);
  }
  if (Object.keys(others).length > 0)
    throw reject(
      'Only following attributes are supported: [deadLetterTargetArn, maxReceiveCount].',
    );
  const digits = typeof count === 'string' ? count : JSON.stringify(count);
  const maxFailures = /^\d+$/.test(digits) ? Number(digits) : 0;
  if (maxFailures < 1 || maxFailures > FAILURES_MAX) {
    throw reject(
      `Invalid value for maxReceiveCount: ${shown(digits)}, valid values are from 1 to ${FAILURES_MAX} both inclusive.`,
    );
  }
  const topic = typeof arn === 'string' ? queueInArn(arn) : undefined;
  if (topic === undefined) throw reject('Invalid value for deadLetterTargetArn.');
  const changed = { ...rest, maxFailures, deadLetterTo: { topic, restartTtl: isFifo(name) } };
  if (topic === deadLetterTo?.topic) return changed;
  context.requireTransfer({ from: name, to: topic });
  const target = context.queue.topic(topic);
  if (target === undefined) throw reject('Dead letter target does not exist.');
  if (isFifo(topic) !== isFifo(name))
    throw reject('Dead-letter queue must be same type of queue as the source.');
  if (!allowsSource(target.settings, name))
    throw reject(`Queue ${queueArn(context, name)} is not allowed to use the dead-letter queue.`);
  return changed;
}

function allowsSource(target: TopicSettings, source: string): boolean {
  const policy = parseJsonObject(storedValue(target, 'RedriveAllowPolicy') ?? '');
  const { redrivePermission = 'allowAll', sourceQueueArns } = policy ?? {};
  return redrivePermission === 'allowAll' || namesIn(sourceQueueArns).includes(source);
}

const namesIn = (arns: unknown): (string | undefined)[] =>
  Array.isArray(arns)
    ? arns.map((arn) => (typeof arn === 'string' ? queueInArn(arn) : undefined))
    : [];

/** Validates a redrive allow policy, and returns the policy without whitespace. */
export function parseAllowPolicy(text: string): string {
  if (text === '') return text;
  const reject = (reason: string): Error => invalidValue('RedriveAllowPolicy', text, reason);
  const policy = parseJsonObject(text);
  if (policy === undefined) throw reject('Redrive allow policy is not a valid JSON map.');
  const { redrivePermission: permission, sourceQueueArns } = policy;
  const sources = namesIn(sourceQueueArns);
  if (permission === 'byQueue') {
    if (sources.length === 0 || sources.length > ALLOWED_SOURCES_MAX || sources.includes(undefined))
      throw reject(`sourceQueueArns must list 1 to ${ALLOWED_SOURCES_MAX} queue ARNs.`);
  } else if (permission !== 'allowAll' && permission !== 'denyAll')
    throw reject('redrivePermission must be allowAll, denyAll or byQueue.');
  else if (sources.length > 0)
    throw reject('sourceQueueArns is allowed only when redrivePermission is byQueue.');
  return JSON.stringify(policy);
}
