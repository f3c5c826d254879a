// Replaces a damaged log with an empty one that continues from a salvaged store.
import { type Member, allVoters, encodeConfiguration } from '../core/configuration.ts';
import { NO_NODE, type NodeId, incarnation, term } from '../core/numbers.ts';
import type { SnapshotMark } from '../core/ready.ts';
import { GROUP_ID, newInstanceId } from '../driver/startup.ts';
import { LogDirectory } from '../log/directory.ts';
import type { SegmentHeader } from '../log/segment-header.ts';
import { makeSegment } from '../log/segment.ts';
import type { Disk, Random } from '../ports.ts';
import type { DamagedLog } from './damaged-log.ts';

/** The node that a directory belongs to, and its cluster. */
export interface DirectoryOwner {
  readonly clusterId: string;
  readonly member: Member;
  readonly nextId: NodeId;
}

interface Replacement {
  readonly disk: Disk;
  readonly random: Random;
  /** The data directory, which the caller has locked. */
  readonly directory: string;
  readonly owner: DirectoryOwner;
  /** The store, which must be durable and must not refer to any log entry. */
  readonly store: Pick<SnapshotMark, 'index' | 'at' | 'generation'>;
}

/**
 * Atomically adds a segment that makes all others obsolete. As after `forceNewCluster`, the node is
 * then the only member, in a new epoch.
 */
export async function replaceLog(old: DamagedLog, replacement: Replacement): Promise<void> {
  const { disk, random, directory, owner, store } = replacement;
  const { clusterId, member, nextId } = owner;
  const founding = old.configuration?.founding;
  const payload = encodeConfiguration({ ...allVoters([member]), nextId, founding });
  const configuration = { index: store.index, payload };
  const newTerm = term(old.term + 1);
  const segment = old.newestSegment + 1;
  const header: SegmentHeader = {
    groupId: GROUP_ID,
    segment,
    firstSegment: segment,
    previous: { segment: 0, sequence: 0, checksum: 0 },
    zeroFilled: true,
    incarnation: incarnation((old.header?.incarnation ?? 0) + 1),
    identity: {
      clusterId,
      // Every epoch starts a new term, so the term is an upper bound for an unreadable epoch.
      clusterEpoch: (old.header?.identity.clusterEpoch ?? old.term) + 1,
      instanceId: old.header?.identity.instanceId ?? member.instanceId ?? newInstanceId(random),
      nodeId: member.id,
    },
    summary: {
      hardState: { term: newTerm, vote: NO_NODE },
      mark: { ...store, term: newTerm, configuration },
      last: store.index,
      tail: { term: newTerm, at: store.at },
      configurations: [configuration],
      peers: new Map(),
    },
  };
  const salt = Math.floor(random.next() * 0x1_0000_0000);
  const contents = { header, salt, frames: Buffer.alloc(0), lastFrame: undefined };
  const { file } = await makeSegment(new LogDirectory(disk, directory), contents, 0);
  await file.close();
}
