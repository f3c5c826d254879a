import type { Diagnosis } from '@rrmq/contract/internal';
import { messageHref, topicHref } from '../route.ts';
import { CommandLine } from './notices.tsx';
import { TextWithTimes } from './time.tsx';

/** Says what holds back a topic or one of its jobs, and what would help. */
export function DiagnosisBanner({ topic, diagnosis }: { topic: string; diagnosis: Diagnosis }) {
  const { cause, summary, advice, command, messageId, subscriber } = diagnosis;
  return (
    <section class={`banner diagnosis ${cause === 'none' ? '' : 'warn'}`} aria-label="Diagnosis">
      <p>
        <b>
          <TextWithTimes text={summary} />
        </b>{' '}
        <TextWithTimes text={advice ?? ''} />{' '}
        {messageId !== undefined && (
          <a href={messageHref(topic, messageId)}>View job {messageId}</a>
        )}
        {subscriber !== undefined && <a href={topicHref(subscriber)}>View the subscriber</a>}
      </p>
      {command !== undefined && <CommandLine line={command} />}
    </section>
  );
}
