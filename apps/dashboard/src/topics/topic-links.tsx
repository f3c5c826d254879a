import { Fragment } from 'preact';
import { Name } from '../components/name.tsx';
import { topicHref } from '../route.ts';
import { may } from '../session.ts';

/** Names topics in a sentence, and links to those whose jobs the user can read. */
export function TopicLinks({ names }: { readonly names: readonly string[] }) {
  return (
    <>
      {names.map((name, index) => (
        <Fragment key={name}>
          {index > 0 && ', '}
          {may('read', name) ? (
            <a href={topicHref(name)}>
              <Name text={name} />
            </a>
          ) : (
            <Name text={name} />
          )}
        </Fragment>
      ))}
    </>
  );
}
