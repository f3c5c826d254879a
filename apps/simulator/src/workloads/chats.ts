import { startChatUser } from '../clients/chat-user.ts';
import { startChatWorker } from '../clients/chat-worker.ts';
import { CHATS } from '../durable-topics.ts';
import { waitFor } from '../recovery.ts';
import { drainJobs } from './jobs.ts';
import type { WorkloadWorld } from './workload.ts';

/** A backlog usually finishes within a few seconds, so only a deadlock takes this long. */
const FINISH_MS = 60_000;

export function startChatClients({ addClient }: WorkloadWorld): void {
  startChatUser(addClient('chat-user'));
  for (const name of ['agent-1', 'agent-2', 'agent-3']) startChatWorker(addClient(name));
}

/** Checks that a worker can finish all conversations after the other clients have stopped. */
export async function finishChats(world: WorkloadWorld): Promise<void> {
  const { cluster } = world;
  await drainJobs(world);
  const worker = world.addClient('last-agent');
  startChatWorker(worker);
  const isDone = (): boolean => {
    const view = cluster.leader?.machine;
    const { ready = 0, leased = 0, delayed = 0, waiting = 0 } = view?.stats(CHATS) ?? {};
    return view !== undefined && ready + leased + delayed + waiting === 0;
  };
  await waitFor(cluster, 'the jobs of held keys to finish', isDone, FINISH_MS);
  worker.isStopped = true;
}
