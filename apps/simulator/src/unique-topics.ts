/** A topic with unique jobs, and the topic that gets the copies of its dead letters. */
export const [SYNCS, DEAD_SYNCS] = ['syncs', 'syncs.dead'] as const;

export const isUniqueTopic = (name: string): boolean => name === SYNCS || name === DEAD_SYNCS;
