// The part of the publish dialog that concerns the job that is copied.
import type { Cascading } from '@rrmq/contract';
import { useRef, useState } from 'preact/hooks';
import { type CallOptions, call, topicPath } from '../api.ts';
import {
  CascadeNotice,
  DRY_RUN,
  type DryRun,
  useDryRun,
  withCascade,
} from '../components/cascade.tsx';
import { Name } from '../components/name.tsx';
import { messageOf } from '../components/notices.tsx';
import { prepareGo, topicHref } from '../route.ts';
import { may } from '../session.ts';
import { useLifetime } from '../store.ts';
import { type Message, checkUnedited } from './content.ts';

interface Original {
  readonly topic: string;
  readonly original: Message;
}

/** Deletes the original only in the state that the user saw. In any other state, it may have run. */
const requestDeletion = ({ topic, original: { id, state } }: Original, options: CallOptions = {}) =>
  call<'changeMessages'>(`${topicPath(topic)}/bulk`, {
    ...options,
    method: 'POST',
    body: { action: 'delete', state, ids: [id] },
  });

const describeChange = ({ state }: Message): string =>
  `is no longer ${state}, so it may have run in the meantime`;

/** Previews the deletion of the original, and throws if the original has changed state. */
async function previewDeletion(props: Original, signal: AbortSignal) {
  const preview = await requestDeletion(props, { ...DRY_RUN, signal });
  if (preview.matched > 0) return preview;
  throw new Error(
    `The original ${describeChange(props.original)}. To publish a copy anyway, clear “Delete the original”.`,
  );
}

async function deleteOriginal(
  props: Original,
  published: string,
  go: (href: string) => void,
): Promise<string> {
  const result = await requestDeletion(props).catch((error: unknown) => {
    throw new Error(`${published} The original could not be deleted. ${messageOf(error)}`);
  });
  if (result.changed === 0)
    return `${published} The original was not deleted, because it ${describeChange(props.original)}.`;
  go(topicHref(props.topic));
  return withCascade(`${published} The original was deleted.`, result);
}

/** The choice to delete the original, with the preview of that deletion and the steps before and after the publish. */
interface Replacement {
  readonly isChosen: boolean;
  readonly choose: (isChosen: boolean) => void;
  readonly preview: DryRun<Cascading | undefined>;
  readonly isBlocked: boolean;
  /** Throws if the copy would repeat the work of the original, or undo an edit of it. */
  check(): Promise<void>;
  /** Deletes the original if the user chose that, and returns the report of the whole action. */
  finish(published: string): Promise<string>;
}

export function useReplacement(topic: string, original: Message | undefined): Replacement {
  const [isChosen, choose] = useState(false);
  const replaced = isChosen && original ? { topic, original } : undefined;
  const preview = useDryRun(
    async (signal) => replaced && previewDeletion(replaced, signal),
    String(isChosen),
  );
  const lifetime = useLifetime();
  const isPublished = useRef(false);
  const go = prepareGo();
  return {
    isChosen,
    choose,
    preview,
    isBlocked: isChosen && preview.result === undefined,
    async check() {
      // If the user submits again after a lost response, this dialog may have deleted the original itself.
      if (replaced === undefined || isPublished.current) return;
      await previewDeletion(replaced, lifetime);
      await checkUnedited(topic, replaced.original, lifetime);
    },
    async finish(published) {
      isPublished.current = true;
      return replaced ? deleteOriginal(replaced, published, go) : published;
    },
  };
}

/** Says what a copy loses, and offers to delete the original. */
export function OriginalFields(props: Original & { readonly replacement: Replacement }) {
  const { dedupId, flow, origin, ownFlow, state } = props.original;
  const { isChosen, choose, preview } = props.replacement;
  return (
    <>
      {dedupId !== undefined && (
        <p class="muted">
          The deduplication ID is not copied, because the topic would discard the copy as a
          duplicate.
        </p>
      )}
      {origin !== undefined && origin.topic !== props.topic && (
        <p class="banner warn">
          The job failed in <Name text={origin.topic} />, but the copy goes to{' '}
          <Name text={props.topic} /> and has no origin, so no redrive returns it.
        </p>
      )}
      {state === 'leased' && (
        <p class="banner warn">
          A worker has received the original, so the copy can repeat its work. Deleting the original
          cancels its lease, but does not undo that work.
        </p>
      )}
      {flow && !flow.replay && (
        <p class="banner warn">
          The copy is not part of {flow.id}, so no step or parent job receives its result.
          {state !== 'completed' &&
            ' If you delete the original, that flow can never complete this step. To retry a failed step in its flow, redrive it instead.'}
        </p>
      )}
      {ownFlow !== undefined && (
        <p class="banner warn">
          The copy starts without the recorded steps and output of the original, so it runs every
          step again.
        </p>
      )}
      {may('control', props.topic) && (
        <label class="check">
          <input
            type="checkbox"
            checked={isChosen}
            onInput={(event) => choose(event.currentTarget.checked)}
          />{' '}
          Delete the original after publishing
        </label>
      )}
      {isChosen && <CascadeNotice {...preview} />}
    </>
  );
}
