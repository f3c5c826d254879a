import { NotMember, clusterIdOf, nodeId } from '@rrmq/raft';
import { type DamagedLog, type DirectoryOwner, membersOf } from '@rrmq/raft/internal';
import { type Founded, readFounded } from '../storage/founded-file.ts';
import { readJoined } from '../storage/joined-file.ts';
import { readPreviousAddress } from '../storage/settings-changes.ts';

/** Identifies the node of a damaged directory. Returns `undefined` if no readable file names it. */
export function findOwner(directory: string, log: DamagedLog): DirectoryOwner | undefined {
  const { configuration, header } = log;
  const initial = readInitialOwner(directory);
  if (configuration === undefined) return initial ?? readPreviousOwner(directory);
  const { members, nextId } = configuration;
  const onlyId = members.length === 1 ? members[0]?.id : undefined;
  const id = header?.identity.nodeId ?? initial?.member.id ?? onlyId;
  if (id === undefined) return undefined;
  const member = members.find((each) => each.id === id);
  if (member === undefined) throw new NotMember(directory, id, id >= nextId);
  const clusterId = header?.identity.clusterId ?? initial?.clusterId ?? clusterIdOf(members);
  return { clusterId, member, nextId };
}

/** Reads the membership that a node without a config file started with. */
function readInitialOwner(directory: string): DirectoryOwner | undefined {
  const joined = readJoined(directory);
  if (joined?.membership) {
    const { address, instanceId, membership } = joined;
    const member = { id: nodeId(membership.id), address, instanceId };
    return {
      clusterId: membership.clusterId,
      member,
      nextId: nodeId(membership.configuration.nextId),
    };
  }
  const founded = readFounded(directory);
  return founded && toOwner(founded);
}

/** Describes a single server at the address of the last run. A config file leaves no other trace. */
function readPreviousOwner(directory: string): DirectoryOwner | undefined {
  const address = readPreviousAddress(directory);
  return address && toOwner({ first: [address], index: 0 });
}

function toOwner({ first, index }: Founded): DirectoryOwner | undefined {
  const members = membersOf(first);
  const member = members[index];
  return member && { clusterId: clusterIdOf(members), member, nextId: nodeId(members.length + 1) };
}
