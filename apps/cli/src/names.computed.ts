/** Names from the files of the contract that need Zod. The build contains only the results. */
import { deliverySchema, peekedSchema } from '@rrmq/contract';

export { allMessageStates, flowStates, messageStates } from '@rrmq/contract';

/** The fields of a message in any response. */
export const messageFields: readonly string[] = Object.keys({
  ...peekedSchema.shape,
  ...deliverySchema.shape,
});
