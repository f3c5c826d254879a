import type { TopicInfo } from '@rrmq/client';
import type { Session } from '../../session.ts';

/** Resolves to whether a topic runs the jobs of a key in order, which only a concurrency of 1 does. */
export type IsOrdered = (key: string) => Promise<boolean>;

/** Reads the topic's settings once, and only if a key is asked for. */
export function orderedKeysOf({ client, gracefulCall }: Session, topic: string): IsOrdered {
  let info: Promise<TopicInfo> | undefined;
  return async (key) => {
    const { keys } = (await (info ??= client.topics.get(topic, gracefulCall))).settings;
    const { concurrency = keys.concurrency } = keys.exceptions[key] ?? {};
    return concurrency === 1;
  };
}
