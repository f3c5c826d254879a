// The two requests of a repair. They need admin access, like the join request that follows them.
import { nodeAddressSchema } from '@rrmq/contract/internal';
import type { NodeAddress } from '@rrmq/raft';
import { isSameAddress } from '@rrmq/raft/internal';
import * as z from 'zod';
import { type PeerTarget, queryPeer } from '../peers/peer-query.ts';
import type { Secrets } from '../settings/secrets.ts';
import {
  type CheckState,
  NO_MAJORITY,
  type Permit,
  type PermitRequest,
  type Refusal,
  refused,
  refusedForNow,
} from './repair-permits.ts';

const permitSchema = z.union([
  z.object({ kind: z.literal('allowed') }),
  z.object({ kind: z.literal('pending'), why: z.string() }),
  z.object({ kind: z.literal('refused'), why: z.string(), needsOperator: z.boolean() }),
]);
const referralSchema = z.object({ leader: nodeAddressSchema });
const votersSchema = z.object({ voters: z.array(nodeAddressSchema).min(1) });
const waitingSchema = z.object({ waiting: nodeAddressSchema });
const checkSchema = z.object({ state: z.enum(['idle', 'running', 'passed', 'failed']) });

/** The leader queries its voters twice before it responds. */
const PERMIT_TIMEOUT_MS = 8_000;
const CHECK_TIMEOUT_MS = 3_000;

export const NO_LEADER: Refusal = refusedForNow('no leader is responding');

const FORBIDDEN: Refusal = refused('joining the cluster requires the admin token');

/**
 * Asks the peers for permission to give up this node's data. A follower refers to its leader.
 * `expected` is the number of peers if they come from a DNS name, which may omit those that are down.
 */
export async function askLeader(
  peers: readonly PeerTarget[],
  { address, version }: PermitRequest,
  secrets: Secrets,
  expected = 0,
): Promise<Permit> {
  const { ip, port, internalPort } = address;
  const path = `/repair/permit?ip=${encodeURIComponent(ip)}&port=${port}&internalPort=${internalPort}&version=${version}`;
  const ask = (target: PeerTarget) =>
    queryPeer(target, path, secrets, { method: 'POST', timeoutMs: PERMIT_TIMEOUT_MS });
  let refusal = NO_LEADER;
  const responses: unknown[] = [];
  const askThrough = async (peer: PeerTarget): Promise<Permit> => {
    const first = await ask(peer);
    responses.push(first.body);
    const leader = referralSchema.safeParse(first.body).data?.leader;
    const { status, body } = leader === undefined ? first : await ask(leader);
    if (status === 403) refusal = FORBIDDEN;
    return permitSchema.parse(body);
  };
  return Promise.any(peers.map(askThrough)).catch(() =>
    rulesOutMajority(responses, address, expected) ? refused(NO_MAJORITY) : refusal,
  );
}

/**
 * Returns whether so many nodes are waiting for new data that the rest cannot be a majority. A silent
 * peer may still be booting, so it proves nothing.
 */
function rulesOutMajority(responses: unknown[], own: NodeAddress, expected: number): boolean {
  const waiting = responses.flatMap((body) => waitingSchema.safeParse(body).data?.waiting ?? []);
  const isWaiting = (address: NodeAddress): boolean =>
    waiting.some((each) => isSameAddress(each, address));
  const voters = responses.map((body) => votersSchema.safeParse(body).data?.voters).find(Boolean);
  if (voters === undefined) {
    const nodes = new Set(waiting.map(({ ip, port }) => `${ip} ${port}`));
    return isWaiting(own) && waiting.length === responses.length && nodes.size >= expected;
  }
  const others = voters.filter((voter) => !isSameAddress(voter, own) && !isWaiting(voter));
  return others.length <= voters.length / 2;
}

/** Asks a voter about its data. A voter that refuses the request has failed. */
export async function askVoter(
  address: NodeAddress,
  round: string | undefined,
  secrets: Secrets,
): Promise<CheckState> {
  const path = round === undefined ? '/repair/check' : `/repair/check?round=${round}`;
  const options = { method: 'POST', timeoutMs: CHECK_TIMEOUT_MS } as const;
  const { status, body } = await queryPeer(address, path, secrets, options);
  if (status === 403) return 'failed';
  return checkSchema.safeParse(body).data?.state ?? 'silent';
}

/** Parses the query of `askLeader`. An invalid address matches no member. */
export const parsePermitRequest = (query: URLSearchParams): PermitRequest => ({
  address: {
    ip: query.get('ip') ?? '',
    port: Number(query.get('port')),
    internalPort: Number(query.get('internalPort')),
  },
  version: Number(query.get('version')) || 0,
});
