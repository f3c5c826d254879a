import { setTimeout } from 'node:timers/promises';
import { type ProblemCode, isProblemCode, problemCodes, problemSchema } from '@rrmq/contract';
import { checkServerIdentity } from '@rrmq/raft/internal';
import { type Method, RequestError, type Response, got } from 'got';
import type { Logger } from 'pino';
import { resolver } from '../network/name-resolver.ts';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { type Joined, type Membership, membershipSchema } from '../storage/joined-file.ts';

/** How long to keep retrying the join request. An election or another membership change normally finishes within seconds. */
const JOIN_MS_MAX = 60_000;
const RETRY_MS = 500;
/** Timeout for one join request. It is long because the leader responds only after the membership change is committed. */
const RESPONSE_MS_MAX = 35_000;
const REDIRECTS_MAX = 4;

export interface JoinRequest {
  /** URL of any node in the cluster. */
  readonly url: URL;
  readonly joined: Omit<Joined, 'membership'>;
  readonly as: 'voter' | 'learner';
  readonly replaces: number | undefined;
  readonly adminToken: string | undefined;
  /** PEM certificate of the CA that signed the cluster's certificates. */
  readonly ca: string | undefined;
  readonly logger: Logger;
  /** Called with a status line whenever the reason to retry changes. */
  readonly onWaiting: (status: string) => void;
}

type JoinResult =
  | { readonly kind: 'member'; readonly membership: Membership }
  | { readonly kind: 'later'; readonly why: string }
  | {
      readonly kind: 'refused';
      readonly why: string;
      readonly code?: ProblemCode;
      /** Overrides the default hint when the request itself was misconfigured. */
      readonly hint?: string;
      readonly exitCode?: ExitCode;
    };

/** Thrown when another member already has this node's address. */
export class AddressTaken extends NodeFailure {}

/** Asks the cluster to add this node, and retries transient errors until the deadline. */
export async function requestMembership(request: JoinRequest): Promise<Membership> {
  const giveUpAtMs = performance.now() + JOIN_MS_MAX;
  let lastLogged = '';
  for (;;) {
    const result = await requestOnce(request);
    if (result.kind === 'member') return result.membership;
    if (result.kind === 'refused' || performance.now() >= giveUpAtMs)
      throw joinFailure(request, result);
    if (result.why !== lastLogged) {
      const status = `Waiting to join the cluster: ${result.why}`;
      request.logger.info({ event: 'joining', why: result.why }, status);
      request.onWaiting(status);
    }
    lastLogged = result.why;
    await setTimeout(RETRY_MS);
  }
}

const DEFAULT_HINT = 'Check the cluster with "rrmq cluster status", then start this node again.';
const OTHER_PORT = "Check that the URL points to a node's client port, not its peer port.";

function joinFailure(
  { url }: JoinRequest,
  result: Exclude<JoinResult, { kind: 'member' }>,
): NodeFailure {
  const message = `Could not join the cluster at ${url.origin}: ${result.why.replace(/\.$/, '')}.`;
  if (result.kind === 'later') return new NodeFailure(message, ExitCode.notJoined, DEFAULT_HINT);
  const { code, hint = DEFAULT_HINT, exitCode = ExitCode.notJoined } = result;
  const Failure = code === 'address-taken' ? AddressTaken : NodeFailure;
  return new Failure(message, exitCode, hint);
}

/**
 * Sends one join request. Redirects to the leader are followed manually so that the admin token is never sent over a
 * different protocol.
 */
async function requestOnce(request: JoinRequest): Promise<JoinResult> {
  let url = new URL('/v1/cluster/members', request.url);
  try {
    for (let hops = 0; hops <= REDIRECTS_MAX; hops += 1) {
      const response = await post(url, request);
      const { location } = response.headers;
      if (response.statusCode !== 307 || location === undefined) return parseResponse(response);
      const next = new URL(location, url);
      if (next.protocol !== url.protocol) {
        return { kind: 'refused', why: `the redirect to ${next.origin} changes the protocol` };
      }
      url = next;
    }
    return { kind: 'later', why: 'the nodes disagree about which one is the leader' };
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    return untrusted(error, url, why) ?? { kind: 'later', why: `${url.origin}: ${why}` };
  }
}

/** Matches Node.js error codes for certificate verification failures. */
const CERTIFICATE_CODE =
  /CERT|^UNABLE_TO_|^(HOSTNAME_MISMATCH|INVALID_CA|INVALID_PURPOSE|PATH_LENGTH_EXCEEDED)$/;

/**
 * Returns a permanent rejection if `error` is a certificate error, since retrying cannot help. Returns `undefined`
 * otherwise.
 */
function untrusted(error: unknown, { origin }: URL, why: string): JoinResult | undefined {
  if (!(error instanceof RequestError) || !CERTIFICATE_CODE.test(error.code)) return undefined;
  const hint =
    error.code === 'ERR_TLS_CERT_ALTNAME_INVALID'
      ? 'Use a host name or IP address that is listed in the certificate.'
      : "Set --tls-ca to the signing CA's certificate. Also set --tls-key and --tls-cert for this node.";
  return {
    kind: 'refused',
    why: `the certificate of ${origin} is not trusted (${why})`,
    hint,
    exitCode: ExitCode.usage,
  };
}

function post(
  url: URL,
  { joined, as, replaces, adminToken, ca }: JoinRequest,
): Promise<Response<string>> {
  const { address, instanceId } = joined;
  return got(url, {
    method: 'POST' satisfies Method,
    body: JSON.stringify({ address, instanceId, as, replaces }),
    headers: {
      'content-type': 'application/json',
      ...(adminToken === undefined ? {} : { authorization: `Bearer ${adminToken}` }),
    },
    https: { checkServerIdentity, ...(ca === undefined ? {} : { certificateAuthority: ca }) },
    dnsLookup: resolver.lookup,
    retry: { limit: 0 },
    timeout: { request: RESPONSE_MS_MAX },
    throwHttpErrors: false,
    followRedirect: false,
  });
}

function parseResponse({ statusCode, body }: Response<string>): JoinResult {
  const parsed = membershipSchema.safeParse(parseJson(body));
  if (statusCode < 300 && parsed.success) return { kind: 'member', membership: parsed.data };
  const problem = problemSchema.safeParse(parseJson(body));
  if (!problem.success) {
    const why = `the response (status ${statusCode}) did not come from the RRMQ API`;
    return { kind: 'refused', why, hint: OTHER_PORT };
  }
  const { code, title, detail } = problem.data;
  const why = detail ?? title;
  if (!isProblemCode(code)) return { kind: 'refused', why };
  return problemCodes[code].retryable ? { kind: 'later', why } : { kind: 'refused', why, code };
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return undefined;
  }
}
