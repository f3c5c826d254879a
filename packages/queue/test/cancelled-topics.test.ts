import { describe, expect, it } from '@jest/globals';
import { CancelledTopics } from '../src/observations/cancelled-topics.ts';

const listIncluded = (topics: CancelledTopics): number[] =>
  [1, 2, 3, 4].filter((topic) => topics.includes(topic));

describe('the topics that a cancellation concerns', () => {
  it('grow if a descendant calls a child in another topic meanwhile', () => {
    const topics = new CancelledTopics(0);
    topics.link(1, 1, 2);
    topics.start(1, 1);
    expect(listIncluded(topics)).toEqual([2]);
    topics.link(2, 2, 3);
    expect(listIncluded(topics)).toEqual([2, 3]);
  });

  it('are all topics after a restart, and for a job from before it', () => {
    const topics = new CancelledTopics(5);
    expect(listIncluded(topics)).toEqual([1, 2, 3, 4]);
    topics.end();
    topics.link(6, 1, 2);
    topics.start(6, 1);
    expect(listIncluded(topics)).toEqual([2]);
    topics.start(5, 1);
    expect(listIncluded(topics)).toEqual([1, 2, 3, 4]);
  });

  it('are all topics for a job whose calls were forgotten to save memory', () => {
    const topics = new CancelledTopics(0);
    topics.link(1, 1, 2);
    for (let topic = 10; topic < 10_010; topic += 1) topics.link(2, topic, 3);
    topics.end();
    topics.start(1, 1);
    expect(listIncluded(topics)).toEqual([1, 2, 3, 4]);
  });
});
