// The command that appends to the output of jobs.
import type { AppendOutput, JobOutput, OutputItem } from '../../src/commands/append-output.ts';
import { JOB_STEPS_MAX, OUTPUT_LINGER_MS, OUTPUT_LOOKUP_COST } from '../../src/limits.ts';
import type { OutputStatus, QueueResult } from '../../src/results/result.ts';
import type { OutputSection } from '../../src/views/output-view.ts';
import { hasBudget } from './budget.ts';
import { applyUpdate, createFlow, findStep, openToken } from './durable-steps.ts';
import { ownStepOf } from './flow-steps.ts';
import type { HeldInTopic } from './lease-starts.ts';
import { ModelOutput } from './output.ts';
import { leaseOf } from './settling.ts';
import type { ModelFlow, ReferenceState } from './state.ts';
import { canRun } from './step-phases.ts';
import type { ReferenceTopic } from './topic.ts';

interface Emitter extends HeldInTopic {
  readonly flow: ModelFlow;
}

export function appendOutput(
  state: ReferenceState,
  topic: ReferenceTopic,
  { jobs }: AppendOutput,
): QueueResult {
  const statuses = jobs.flatMap((job) => (hasBudget(state) && append(state, topic, job)) || []);
  return { ok: true, kind: 'output-appended', statuses };
}

/** Returns `undefined` if the budget ends before the items do. */
function append(
  state: ReferenceState,
  topic: ReferenceTopic,
  job: JobOutput,
): OutputStatus | undefined {
  const { sequence = 0, delivery } = openToken(state, topic, job) ?? {};
  const held = topic.find(sequence);
  if (held === undefined || held.deliveries !== delivery || !leaseOf(state, held)) {
    const how = topic.settlements.get(`${sequence}/${delivery}`);
    return how === 'cancelled' ? how : 'lease-lost';
  }
  const before = ownStepOf(state, held)?.flow;
  const repeated = (before?.output?.countItems({ topic, held }) ?? 0) - job.offset;
  if (repeated < 0) return 'offset-gap';
  const flow = before ?? createFlow(state, { topic, held });
  if (flow.output === undefined) state.spent.steps += OUTPUT_LOOKUP_COST;
  const output = (flow.output ??= new ModelOutput(state));
  flow.retentionMs = OUTPUT_LINGER_MS;
  output.writeAs({ topic, held });
  for (const [at, items] of groupItems(job.items.slice(repeated)).entries()) {
    if (at > 0 && !hasBudget(state)) return undefined;
    state.spent.steps += OUTPUT_LOOKUP_COST;
    appendGroup(state, { topic, held, flow }, output, items);
  }
  return output.isFull ? 'full' : 'stored';
}

/** Groups consecutive losses, and consecutive values of one step. The budget counts the groups. */
function groupItems(items: readonly OutputItem[]): OutputItem[][] {
  const groups: OutputItem[][] = [];
  for (const [at, item] of items.entries()) {
    const { kind, step } = items[at - 1] ?? {};
    if (item.kind === kind && item.step === step && kind !== 'restart') groups.at(-1)?.push(item);
    else groups.push([item]);
  }
  return groups;
}

function appendGroup(
  state: ReferenceState,
  job: Emitter,
  output: ModelOutput,
  items: readonly OutputItem[],
): void {
  let section: OutputSection | undefined;
  for (const { kind, step: name = '', value } of items) {
    output.acceptItem();
    if (kind === 'dropped') output.noteLoss();
    const restarted = kind === 'restart' && findStep(job, { kind: 'run', name });
    if (restarted && canRun(restarted)) output.supersede(restarted);
    if (value === undefined || !output.reserve(Buffer.byteLength(name) + value.length)) continue;
    section ??= name === '' ? output.openForHandler() : openStep(state, job, output, name);
    output.add('output', section, value);
  }
}

function openStep(
  state: ReferenceState,
  job: Emitter,
  output: ModelOutput,
  name: string,
): OutputSection {
  const start = { kind: 'run', name, started: true } as const;
  if (job.flow.job?.calls.length !== JOB_STEPS_MAX) applyUpdate(state, job, start);
  const step = findStep(job, start);
  return step && canRun(step) ? output.openForStep(step) : output.open(name, 1);
}
