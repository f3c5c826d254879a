import type {
  EndpointName,
  V1BodyOf,
  V1EndpointName,
  V1ParameterName,
  V1ParameterValue,
  v1Endpoints,
  v1Parameters,
} from '@rrmq/contract';
import type { ProducerStep } from '@rrmq/queue/internal';
import type { Content } from '../json/content.ts';
import type { Call, MaybeReply } from './call.ts';

type Row<Name extends V1EndpointName> = (typeof v1Endpoints)[Name];

type QueryOf<Name extends V1EndpointName> =
  Row<Name> extends { parameters: readonly (infer Accepted extends V1ParameterName)[] }
    ? { readonly [Each in Accepted as InQuery<Each>]?: V1ParameterValue<Each> }
    : unknown;

type InQuery<Name extends V1ParameterName> = (typeof v1Parameters)[Name]['in'] extends 'query'
  ? Exclude<Name, 'timeoutMs'>
  : never;

/** The input of a request, parsed according to its endpoint definition. */
export interface Input<Name extends V1EndpointName> {
  /** The `:topic` path parameter, or an empty string if the path has none. */
  readonly topic: string;
  readonly query: QueryOf<Name>;
  /**
   * The validated request body. Publish requests are an exception: `new-messages.ts` validates publish bodies later,
   * because those bodies come in several formats and schema validation is slow.
   */
  readonly body: Row<Name> extends { rawBody: true } ? Content | undefined : V1BodyOf<Name>;
  /** The timeout that the client requested, or `Infinity` if it gave none. */
  readonly timeoutMs: number;
  /** The effective timeout, which is `timeoutMs` capped at `V1_TIMEOUT_MS`. */
  readonly waitMs: number;
}

export type Handlers = {
  readonly [Name in V1EndpointName]: (
    call: Call,
    input: Input<Name>,
  ) => MaybeReply | Promise<MaybeReply>;
};

/** The parsed input of a root API request. Strings that the endpoint does not use are empty. */
export interface RootInput {
  readonly topic: string;
  readonly message: string;
  readonly producer: ProducerStep | undefined;
}

export type RootHandlers = Readonly<
  Record<EndpointName, (call: Call, input: RootInput) => MaybeReply>
>;
