// Refuses a direct publish whose cost exceeds a limit of its topic. The queue itself accepts every cost, so that no job
// is lost that has no caller to hear of a refusal.
import type { ParsedMessage } from '../../json/retry-fields.ts';
import { logTimeOf } from '../../node/serving-node.ts';
import { formatRate } from '../../problems/wording.ts';
import { quote } from '../../replies/error-text.ts';
import { ErrorReply } from '../../replies/reply.ts';
import type { Call } from '../../request/call.ts';

const hasCheckedCost = ({ job, checkCost }: ParsedMessage): boolean =>
  job?.cost !== undefined && checkCost !== false;

/** `list` is the location of the messages in the request body, if they are a list. */
export function checkCosts(
  { node, grant }: Call,
  topic: string,
  messages: readonly ParsedMessage[],
  list?: string,
): ErrorReply | undefined {
  if (!messages.some(hasCheckedCost)) return undefined;
  const { owner = topic, rates = [] } = node.queue.rates.usage(topic, logTimeOf(node)) ?? {};
  // Setting a rate on a sharing topic would end its sharing, so the error names the owner.
  const ownerName = grant.may('any-token', owner) ? `topic ${quote(owner)}` : 'another topic';
  for (const [position, message] of messages.entries()) {
    if (!hasCheckedCost(message)) continue;
    for (const [unit, amount] of Object.entries(message.job?.cost ?? {})) {
      const exceeded = rates.find((rate) => rate.unit === unit && amount > rate.limit);
      if (exceeded === undefined) continue;
      return new ErrorReply(
        'cost-above-limit',
        `A job costs ${amount} ${unit}, which exceeds the rate limit of ${formatRate(exceeded)} of ${ownerName}, so nothing was published. Split the job, or raise that topic's limit.`,
      ).withFields({ field: `${list === undefined ? '' : `${list}.${position}.`}cost.${unit}` });
    }
  }
  return undefined;
}
