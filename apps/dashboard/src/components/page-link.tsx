import type { ComponentChildren } from 'preact';

/** Links to another page of a list, and scrolls to the start of that list, because the link is at its end. */
export function PageLink({ href, children }: { href: string; children: ComponentChildren }) {
  return (
    <a
      href={href}
      onClick={({ currentTarget }) => currentTarget.closest('.card')?.scrollIntoView()}
    >
      {children}
    </a>
  );
}
