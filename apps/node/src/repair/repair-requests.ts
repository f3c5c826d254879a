// The two requests of a repair. They need admin access, like the join request that follows them.
import { nodeAddressSchema } from '@rrmq/contract';
import type { NodeAddress } from '@rrmq/raft';
import * as z from 'zod';
import { type PeerTarget, queryPeer } from '../peers/peer-query.ts';
import type { Secrets } from '../settings/secrets.ts';
import type { CheckState, Permit, PermitRequest } from './repair-permits.ts';

const permitSchema = z.union([
  z.object({ kind: z.literal('allowed') }),
  z.object({ kind: z.enum(['pending', 'refused']), why: z.string() }),
]);
const referralSchema = z.object({ leader: nodeAddressSchema });
const checkSchema = z.object({ state: z.enum(['idle', 'running', 'passed', 'failed']) });

/** The leader queries its voters twice before it responds. */
const PERMIT_TIMEOUT_MS = 8_000;
const CHECK_TIMEOUT_MS = 3_000;

/** Asks the peers for permission to give up this node's data. A follower refers to its leader. */
export async function askLeader(
  peers: readonly PeerTarget[],
  { address, version }: PermitRequest,
  secrets: Secrets,
): Promise<Permit> {
  const { ip, port, internalPort } = address;
  const path = `/repair/permit?ip=${encodeURIComponent(ip)}&port=${port}&internalPort=${internalPort}&version=${version}`;
  const ask = (target: PeerTarget) =>
    queryPeer(target, path, secrets, { method: 'POST', timeoutMs: PERMIT_TIMEOUT_MS });
  let why = 'no leader is responding';
  const askThrough = async (peer: PeerTarget): Promise<Permit> => {
    const first = await ask(peer);
    const leader = referralSchema.safeParse(first.body).data?.leader;
    const { status, body } = leader === undefined ? first : await ask(leader);
    if (status === 403) why = 'joining the cluster requires the admin token';
    if (status === 404) why = 'another node runs an earlier release';
    return permitSchema.parse(body);
  };
  return Promise.any(peers.map(askThrough)).catch(() => ({ kind: 'refused', why }));
}

/** Asks a voter about its data. A voter that gives no valid response has failed. */
export async function askVoter(
  address: NodeAddress,
  round: string | undefined,
  secrets: Secrets,
): Promise<CheckState> {
  const path = round === undefined ? '/repair/check' : `/repair/check?round=${round}`;
  const options = { method: 'POST', timeoutMs: CHECK_TIMEOUT_MS } as const;
  const { body } = await queryPeer(address, path, secrets, options);
  return checkSchema.safeParse(body).data?.state ?? 'failed';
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
