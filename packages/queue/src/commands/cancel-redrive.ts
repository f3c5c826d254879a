import { refused } from '../results/result.ts';
import { TOPIC_NAME } from '../settings/topic-settings.ts';
import { remainingOf } from '../state/topics/topic-record.ts';
import { defineCommand, onTopic } from './definition.ts';
import { redriven, setRedrive } from './redrive.ts';

/** Stops the running redrive. Messages that it has already moved are not moved back. */
export interface CancelRedrive {
  readonly kind: 'cancel-redrive';
  readonly topic: string;
}

export const CANCEL_REDRIVE = defineCommand<CancelRedrive>({
  kind: 'cancel-redrive',
  number: 17,
  feature: () => 'base',
  effect: 'shrinks',
  fields: { topic: TOPIC_NAME },
  apply: onTopic((state, topic) => {
    const { redrive: task } = topic;
    if (task === undefined) return refused('no-redrive');
    setRedrive(state, topic, undefined);
    return redriven(topic, task.moved, remainingOf(task));
  }),
});
