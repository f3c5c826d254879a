import type * as z from 'zod';
import type { V1ParameterName } from './parameters.ts';
import type { ProblemCode } from './problems.ts';

/** What a token must allow for a call, where tokens are required. `admin` always needs more than any other call. */
export type Access =
  /** Anybody, always. */
  | 'open'
  /** Any token; for a call on a topic in the path, one that allows anything on it. */
  | 'any-token'
  | 'publish'
  | 'receive'
  | 'manage'
  /** The admin token, or, where none is set, a client on the node's own machine. */
  | 'admin';

/** One row of the table of calls under `/v1`. Every refusal has the body `problemSchema`. */
export interface V1Endpoint extends CallDocs {
  readonly method: 'GET' | 'PUT' | 'PATCH' | 'POST' | 'DELETE';
  /** Express style: `:name` is one percent-encoded path segment. */
  readonly path: string;
  readonly access: Access;
  /** `leader`: other nodes ask it, or, on `RRMQ-Forward: never`, answer 307 with its `Location`. */
  readonly answeredBy: 'leader' | 'any-node';
  /** Parameters of the query and the head; the path says its own. */
  readonly parameters?: readonly V1ParameterName[];
  /** The request's body: JSON by its schema, a backup, or none; an empty one is `{}`. */
  readonly body: z.ZodType | 'backup' | undefined;
  /** Whether a body of another type than JSON is taken, too, as the bytes of one message. */
  readonly rawBody?: true;
  /** Whether a `body` in the JSON, or in its `message`, is the content of a message, which is kept as it was sent. */
  readonly keepsBody?: true;
  /** Whether messages are taken one in a line, too (`application/x-ndjson`), and the success's body then. */
  readonly linesReply?: z.ZodType;
  /** The success's body for those who ask with `Prefer: return=minimal`. */
  readonly minimalReply?: z.ZodType;
  /** The success's body by HTTP status, likewise; `events`: a stream of them (`text/event-stream`); `lines`: JSON Lines. */
  readonly replies: Readonly<Record<number, z.ZodType | 'backup' | 'events' | 'lines' | 'nothing'>>;
  /** How it can refuse, beside what follows from the fields above: `problemCodesOf` tells all. */
  readonly errors: readonly ProblemCode[];
}

/** What the OpenAPI document and the API reference say of a call. */
export interface CallDocs {
  /** The heading of its section; by default its name in words. */
  readonly title?: string;
  /** What it does, in one line. */
  readonly summary: string;
  /** What else there is to know, in Markdown. */
  readonly notes?: string;
  readonly examples?: readonly CallExample[];
}

/** A call as somebody would send it, and what came back. A test plays all of them: see `openapi/examples.ts`. */
export interface CallExample {
  /** What is special about this one. */
  readonly title?: string;
  /** The parameters of the path; the topic is `orders` by default. */
  readonly params?: Readonly<Record<string, string>>;
  readonly query?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** JSON; `text` in its place: any other content. */
  readonly body?: unknown;
  readonly text?: string;
  /** Default 200. */
  readonly status?: number;
  /** JSON. */
  readonly answer?: unknown;
  /** The answer has the form of that operation's, and would say nothing new here. */
  readonly like?: string;
}
