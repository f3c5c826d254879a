// What operators do with the cluster.
import type { WatchedMember } from '@rrmq/contract';
import { useState } from 'preact/hooks';
import { call, connection, request } from '../api.ts';
import { DownloadDialog, chunksOf } from '../parts/download.tsx';
import { Dialog, type DialogProps, Field, Opener, act } from '../parts/forms.tsx';
import { CommandLine } from '../parts/notices.tsx';
import { session } from '../session.ts';

/** A node writes its state to the store before it begins a backup. */
const BACKUP_BEGINS_MS_MAX = 60_000;

export function ClusterActions() {
  const name = () => `rrmq-${new Date().toISOString().slice(0, 19).replaceAll(':', '')}Z.backup`;
  return (
    <div class="actions">
      <Opener label="Join a node" dialog={(onClose) => <JoinDialog onClose={onClose} />} />
      <Opener
        label="Save a backup"
        dialog={(onClose) => <DownloadDialog name={name()} load={loadBackup} onClose={onClose} />}
      />
    </div>
  );
}

async function* loadBackup(signal: AbortSignal) {
  yield* chunksOf(await request('backup', { signal, answerMs: BACKUP_BEGINS_MS_MAX }));
}

/** A node adds itself: the cluster must know its data directory. */
function JoinDialog({ onClose }: DialogProps) {
  const [role, setRole] = useState('voter');
  const { base, members } = connection.value;
  const words = [
    `rrmq-node --join ${(members.find((url) => url === base) ?? members[0] ?? base).slice(0, -1)}`,
    ...(role === 'voter' ? [] : ['--as learner']),
    ...(session.value.caller?.adminTokenSet ? ['--admin-token-file admin.token'] : []),
  ];
  return (
    <Dialog title="Join a node" leave="Close" onClose={onClose}>
      <Field label="It joins as">
        <select value={role} onChange={(event) => setRole(event.currentTarget.value)}>
          <option value="voter">voter, once it has caught up</option>
          <option value="learner">learner, which has the data and does not vote</option>
        </select>
      </Field>
      <p>Run this where the new node shall live. It shows up here within a second.</p>
      <CommandLine line={words.join(' ')} />
      <p class="muted">
        Add the flags for the cluster secret and TLS that the other nodes have. With{' '}
        <code>--replaces</code> and an id it takes the place of a node that is lost.
      </p>
    </Dialog>
  );
}

export function MemberActions({ member, isLeader }: { member: WatchedMember; isLeader: boolean }) {
  const { id, role, report } = member;
  const transfer = async () => {
    const { leader } = await call<'transferLeadership'>('cluster/leadership', {
      method: 'POST',
      body: { target: id },
    });
    return `Node ${leader} leads.`;
  };
  const promote = async () => {
    await call(`cluster/members/${id}/promote`, { method: 'POST' });
    return `Node ${id} votes.`;
  };
  const remove = async () => {
    await call(`cluster/members/${id}`, { method: 'DELETE' });
    return `Node ${id} was removed. Its process can be stopped.`;
  };
  return (
    <div class="actions">
      {report && role === 'voter' && !isLeader && (
        <button onClick={() => act(transfer)}>Make leader</button>
      )}
      {report && role === 'learner' && <button onClick={() => act(promote)}>Promote</button>}
      <Opener
        label="Remove"
        dialog={(onClose) => (
          <Dialog
            title={`Remove node ${id}?`}
            action="Remove"
            isDangerous
            submit={remove}
            onClose={onClose}
          >
            <p>
              It leaves the cluster for good: to come back it must join with an empty data
              directory. The cluster refuses a change that would leave it without a majority.
            </p>
          </Dialog>
        )}
      />
    </div>
  );
}
