import { JsonTree } from '../messages/body-view.tsx';
import type { JobStep } from './job-steps.ts';

/** Shows what a wait for a signal asks for. A model or a user may have written it, so it is never markup. */
export function WaitDescription({ step: { description, descriptionText } }: { step: JobStep }) {
  if (descriptionText === undefined) return null;
  return (
    <div class="wait-description">
      {typeof description === 'string' ? (
        <bdi>{description}</bdi>
      ) : (
        <JsonTree source={descriptionText} />
      )}
    </div>
  );
}
