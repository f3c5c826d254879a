import type { ComponentChildren } from 'preact';

/** Renders the terms and descriptions of a `<dl>`. Fields whose value is `undefined` are omitted. */
export function Pairs({
  fields,
}: {
  readonly fields: Readonly<Record<string, ComponentChildren>>;
}) {
  return Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([title, value]) => (
      <>
        <dt>{title}</dt>
        <dd>{value}</dd>
      </>
    ));
}
