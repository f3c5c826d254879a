import { type Feature, newerFeature } from '@rrmq/contract/features';
import type { ByteReader } from '../bytes/byte-reader.ts';
import { BOOLEAN } from '../bytes/layout.ts';
import { type Sliced, endsSlice } from '../lifecycle/slices.ts';
import { FLOWS_PER_BATCH_MAX, FLOW_DEPENDENCIES_MAX, MESSAGES_PER_COMMAND_MAX } from '../limits.ts';
import type { IncomingMessage } from '../message/incoming-message.ts';
import type { NewMessage } from '../message/message.ts';
import type { FlowResult, QueueResult } from '../results/result.ts';
import type { QueueState } from '../state/queue-state.ts';
import { type CommandDefinition, encodeAs } from './definition.ts';
import {
  type DecodedFlow,
  type NewFlow,
  countDependencies,
  flowFeature,
  publishFlow,
  readFlow,
  writeFlow,
} from './flows.ts';

/** Publishes several flows in order. Each one succeeds or fails alone. See `docs/internals/queue-rules.md#flows`. */
export interface PublishFlowBatch<Message = NewMessage> {
  readonly kind: 'publish-flow-batch';
  /**
   * 1 to `FLOWS_PER_BATCH_MAX` flows, which together have at most as many steps and dependencies as one flow. A flow that
   * the leader has rejected is `undefined`, so that a repeated request finds each stored result at its position.
   */
  readonly flows: readonly (NewFlow<Message> | undefined)[];
}

type Decoded = PublishFlowBatch<IncomingMessage>;

/** Encoded as `| u32 count | count × (u8 is present | [u8 flags | flow]) |`, with the flags and fields of `publish-flow`. */
export const PUBLISH_FLOW_BATCH: CommandDefinition<PublishFlowBatch, Decoded> = {
  kind: 'publish-flow-batch',
  number: 53,
  feature({ flows }) {
    let feature: Feature = 'flowBatches';
    for (const flow of flows) if (flow) feature = newerFeature(feature, flowFeature(flow));
    return feature;
  },
  effect: 'grows',
  encode: ({ flows }) =>
    encodeAs(PUBLISH_FLOW_BATCH.number, 0, (to) => {
      to.u32(flows.length);
      for (const flow of flows) {
        to.u8(flow ? 1 : 0);
        if (flow) writeFlow(to.u8(flow.identity ? 1 : 0), flow);
      }
    }),
  read: readBatch,
  apply: publishBatch,
};

/** Returns whether the flows together are no larger than the largest flow, which bounds the work of their entry. */
function fitsOneEntry(flows: Decoded['flows']): boolean {
  const steps = flows.flatMap((flow) => flow?.steps ?? []);
  return (
    steps.length <= MESSAGES_PER_COMMAND_MAX && countDependencies(steps) <= FLOW_DEPENDENCIES_MAX
  );
}

function readBatch(from: ByteReader, flags: number): Decoded {
  const count = from.u32Within(1, FLOWS_PER_BATCH_MAX);
  const flows: (DecodedFlow | undefined)[] = [];
  while (flows.length < count && !from.failed)
    flows.push(BOOLEAN.read(from) ? readFlow(from, from.u8()) : undefined);
  if (flags !== 0 || !fitsOneEntry(flows)) from.fail();
  return { kind: 'publish-flow-batch', flows };
}

function* publishBatch(state: QueueState, command: Decoded): Sliced<QueueResult> {
  const flows: (FlowResult | undefined)[] = [];
  for (const flow of command.flows) {
    flows.push(flow && publishFlow(state, flow));
    for (let left = flow?.steps.length ?? 0; left > 0; left -= 1) if (endsSlice(state)) yield;
  }
  return { ok: true, kind: 'flow-batch-published', flows };
}
