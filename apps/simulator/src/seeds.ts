/** Seeds above this one have the workload `Workflows`, and are brief. No random hunt among the others comes so far. */
const WORKFLOW_SEEDS_ABOVE = 2_000_000_000;

export const isWorkflowSeed = (seed: number): boolean => seed > WORKFLOW_SEEDS_ABOVE;

/** The workflow seed with this number, counted from 1; a workflow seed stands for itself. */
export const workflowSeed = (number: number): number =>
  isWorkflowSeed(number) ? number : WORKFLOW_SEEDS_ABOVE + number;
