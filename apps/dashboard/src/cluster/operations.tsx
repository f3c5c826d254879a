// Admin actions on the cluster and its members.
import type { WatchedMember } from '@rrmq/contract';
import { useState } from 'preact/hooks';
import { call, connection } from '../api.ts';
import { BackupDialog } from '../components/backup-dialog.tsx';
import { Dialog, type DialogProps, Field, DialogButton, act } from '../components/forms.tsx';
import { CommandLine } from '../components/notices.tsx';
import { session } from '../session.ts';

export function ClusterActions() {
  return (
    <div class="actions">
      <DialogButton label="Add node" dialog={(onClose) => <JoinDialog onClose={onClose} />} />
      <DialogButton
        label="Download backup"
        dialog={(onClose) => <BackupDialog onClose={onClose} />}
      />
    </div>
  );
}

/**
 * Shows the command that starts a new node as a member of this cluster. The dashboard cannot add the node directly,
 * because joining requires the identity stored in the new node's data directory.
 */
function JoinDialog({ onClose }: DialogProps) {
  const [role, setRole] = useState('voter');
  const { base, members } = connection.value;
  const words = [
    `rrmq-node --join ${(members.find((url) => url === base) ?? members[0] ?? base).slice(0, -1)}`,
    ...(role === 'voter' ? [] : ['--as learner']),
    ...(session.value.caller?.adminTokenSet ? ['--admin-token-file admin.token'] : []),
  ];
  return (
    <Dialog title="Add node" closeLabel="Close" onClose={onClose}>
      <Field label="Role">
        <select value={role} onChange={(event) => setRole(event.currentTarget.value)}>
          <option value="voter">Voter (promoted once it has caught up)</option>
          <option value="learner">Learner (replicates data but does not vote)</option>
        </select>
      </Field>
      <p>Run this command on the new node's machine. The node appears here after joining.</p>
      <CommandLine line={words.join(' ')} />
      <p class="muted">
        Add the same cluster secret and TLS flags that the other nodes use. To replace a dead node,
        add <code>--replaces</code> with that node's ID.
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
    return `Node ${leader} is now the leader.`;
  };
  const promote = async () => {
    await call(`cluster/members/${id}/promote`, { method: 'POST' });
    return `Node ${id} is now a voter.`;
  };
  const remove = async () => {
    await call(`cluster/members/${id}`, { method: 'DELETE' });
    return `Node ${id} was removed. You can stop its process.`;
  };
  return (
    <div class="actions">
      {report && role === 'voter' && !isLeader && (
        <DialogButton
          label="Make leader"
          dialog={(onClose) => (
            <Dialog
              title={`Make node ${id} the leader?`}
              action="Make leader"
              submit={transfer}
              onClose={onClose}
            >
              <p>Requests wait briefly while the current leader hands over. No jobs are lost.</p>
            </Dialog>
          )}
        />
      )}
      {report && role === 'learner' && <button onClick={() => act(promote)}>Promote</button>}
      {member.problem !== undefined && report === undefined && (
        <small class="muted">Remove it only if it will not come back.</small>
      )}
      <DialogButton
        label="Remove"
        kind="quiet"
        dialog={(onClose) => (
          <Dialog
            title={`Remove node ${id}?`}
            action="Remove"
            isDangerous
            submit={remove}
            onClose={onClose}
          >
            <p>
              Removal is permanent. To rejoin, the node must start with an empty data directory. The
              cluster rejects a removal that would leave it without a quorum.
            </p>
          </Dialog>
        )}
      />
    </div>
  );
}
