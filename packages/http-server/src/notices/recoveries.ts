import type { Problem } from '../problems/problems.ts';
import { quote } from '../replies/error-text.ts';

/**
 * Says what is true now that a problem is over, because its last summary would read like a current
 * failure. Each sentence must also hold if a threshold was raised or the topic was deleted.
 */
export function describeRecovery({ fields, variant, subject }: Problem): string {
  const topic = `topic ${quote(fields.topic ?? '')}`;
  const node = `node ${fields.node}`;
  const sentences: Record<Problem['fields']['kind'], string> = {
    'disk-full': `The disk of ${node} is no longer full.`,
    'disk-slow': `The disk of ${node} is no longer slow.`,
    'disk-low': `The disk of ${node} is no longer low on space.`,
    'node-down': `The cluster is no longer missing ${node}.`,
    'data-damaged': `Damage is no longer reported for ${node}.`,
    'started-empty': 'A backup has been restored on the server that started empty.',
    'restore-unfinished': 'Nothing is paused because of the restore any longer.',
    'restore-from-set': `A leftover --restore-from is no longer reported for ${node}.`,
    'secret-invalid': `An invalid secret or TLS file is no longer reported for ${node}.`,
    'certificate-expiring': `The certificates of ${node} no longer need renewal.`,
    'token-expiring': `${subject} is no longer watched, because it was revoked or has been expired for a week.`,
    'backup-failing':
      variant === 'deleting' ? 'Old backups no longer pile up.' : 'Automatic backups work again.',
    'backup-misplaced': `The backup directory of ${node} is on its own disk again.`,
    'webhook-failing': 'The alert webhook works again.',
    'topic-full': `The size limit of ${topic} no longer blocks new jobs.`,
    'workers-crashing': `The workers of ${topic} no longer crash repeatedly.`,
    'jobs-failing': `${subject} in ${topic} no longer exceed the limit for failed attempts.`,
    'dead-hook-failing': `The onDead hook in ${topic} no longer exceeds the limit for failed attempts.`,
    'jobs-dying': `Recent deaths in ${topic} no longer exceed the limit. Any remaining dead letters run again only if you redrive them.`,
    'schedule-failing': `Schedule ${quote(fields.schedule ?? '')} of ${topic} no longer needs attention.`,
    'no-worker': `Jobs in ${topic} no longer wait too long for a worker.`,
    'job-stuck': `Jobs in ${topic} are no longer stuck.`,
    'key-blocked': `The keys of ${topic} are no longer blocked.`,
    'topic-paused': `A pause no longer holds up ${variant} in ${topic} beyond its limit.`,
    'backlog-growing': `Ready jobs in ${topic} no longer wait beyond the limit.`,
  };
  return sentences[fields.kind];
}
