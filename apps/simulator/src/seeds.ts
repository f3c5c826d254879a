/**
 * Seeds above this value are workflow seeds, which run the short `Workflows` workload. Regular seeds stay below this
 * value, even when the first seed is chosen at random.
 */
const WORKFLOW_SEEDS_ABOVE = 2_000_000_000;

export const isWorkflowSeed = (seed: number): boolean => seed > WORKFLOW_SEEDS_ABOVE;

/** Whether a seed also runs the clients that use job features. Only some seeds do, because those clients are costly. */
export const hasJobs = (seed: number): boolean => seed % 4 === 0;

/** Whether a seed also runs the clients that use dead-letter topics, move tasks and late acks. */
export const hasMoves = (seed: number): boolean => isWorkflowSeed(seed) && seed % 16 === 9;

/** Whether a seed also runs the clients that use durable steps. */
export const hasDurableJobs = (seed: number): boolean =>
  isWorkflowSeed(seed) && (seed % 32 === 21 || seed % 32 === 29);

/** Whether a seed with durable jobs also runs conversations, which use output, signal queues and held keys. */
export const hasChats = (seed: number): boolean => hasDurableJobs(seed) && seed % 64 > 32;

/** Whether a seed also runs the clients that use unique jobs, crash limits and the options for dead letters. */
export const hasUniqueJobs = (seed: number): boolean => isWorkflowSeed(seed) && seed % 32 === 23;

/** Whether a seed also runs the clients whose topics share rates. Half of these seeds have long polls. */
export const hasQuotas = (seed: number): boolean =>
  isWorkflowSeed(seed) && (seed % 64 === 27 || seed % 64 === 63);

/** Whether the nodes of a seed keep compacting their stores. */
export const hasCompactions = (seed: number): boolean => seed % 32 === 18 || seed % 32 === 19;

/**
 * Whether the followers of a seed defer their entries, as those of the server do. The other seeds use the default of the
 * Raft library.
 */
export const hasApplyDelay = (seed: number): boolean => seed % 1000 >= 300;

/** Remainders of a division by 32. They avoid the seeds that were recorded for other mutants and for regression cases. */
const LONG_POLL_REMAINDERS = {
  regular: [20, 22, 24, 25, 26, 28, 29, 30],
  workflow: [17, 26, 30, 31],
};

/** Whether the nodes of a seed serve long polls, which the consumers then use for most of their receives. */
export const hasLongPolls = (seed: number): boolean =>
  LONG_POLL_REMAINDERS[isWorkflowSeed(seed) ? 'workflow' : 'regular'].includes(seed % 32);

/** Returns the nth workflow seed, counting from 1. A number that is already a workflow seed is returned unchanged. */
export const workflowSeed = (number: number): number =>
  isWorkflowSeed(number) ? number : WORKFLOW_SEEDS_ABOVE + number;
