// Supports moving a single server to another address with `force-new-cluster --advertise`.
import { type NodeAddress, NodeDisk, WrongDirectory } from '@rrmq/raft';
import { readLogEnd } from '@rrmq/raft/internal';
import { type Endpoint, endpointText, matchesAddress } from '../network/endpoints.ts';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { shellWord } from './default-directory.ts';
import { explainFailure } from './explain-failure.ts';
import { readFounded, writeFounded } from './founded-file.ts';
import { readJoined, writeJoined } from './joined-file.ts';

/** Updates the files from which a node without a config file takes its address. */
export async function storeAddress(directory: string, address: NodeAddress): Promise<void> {
  const joined = readJoined(directory);
  if (joined !== undefined) await writeJoined(directory, { ...joined, address });
  const founded = readFounded(directory);
  if (founded !== undefined)
    await writeFounded(directory, {
      ...founded,
      first: founded.first.with(founded.index, address),
    });
}

/**
 * Adds the command that moves a single server to a startup error, if the directory belongs to the
 * only voter and `wanted` is not that voter's address. Returns any other error unchanged.
 */
export async function suggestMove(
  error: unknown,
  directory: string,
  wanted: Endpoint | undefined,
): Promise<unknown> {
  const { message, exitCode, hint, cause } = explainFailure(error, { directory });
  const isWrongDirectory = error instanceof WrongDirectory;
  if (wanted === undefined || (exitCode !== ExitCode.usage && !isWrongDirectory)) return error;
  const stored = await readSoleVoterAddress(directory);
  if (stored === undefined || matchesAddress(wanted, stored)) return error;
  const command = `rrmq-node force-new-cluster ${shellWord(directory)} --advertise ${shellWord(endpointText(wanted))}`;
  const advice = `The directory belongs to a single server at ${endpointText(stored)}. To move that server to the new address with all of its data, run: ${command}`;
  // A wrong directory or a failure to listen can have other reasons, so those hints still apply.
  return new NodeFailure(
    message,
    exitCode,
    cause === undefined ? advice : `${hint}\n${advice}`,
    error,
  );
}

async function readSoleVoterAddress(directory: string): Promise<NodeAddress | undefined> {
  const end = await readLogEnd({ disk: new NodeDisk(), directory }).catch(() => undefined);
  if (end === undefined) return undefined;
  const { members, voters, outgoing } = end.configuration;
  if ([...voters, ...outgoing].some((id) => id !== end.nodeId)) return undefined;
  return members.find(({ id }) => id === end.nodeId)?.address;
}
