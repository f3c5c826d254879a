import { onSubmit, textOf } from '../components/forms.tsx';
import { noteChange } from '../polling.ts';
import { type Query, go, route, searchHref } from '../route.ts';
import { useStore } from '../store.ts';

/** Opens a search, or runs it again if it is already open. */
export function openSearch(query: Query): void {
  if (searchHref(query) === location.hash) noteChange();
  else go(searchHref(query));
}

/** The search box in the header. It always starts a search without filters. */
export function SearchBox() {
  const { page, query } = useStore(route);
  const search = (page === 'search' && query.search) || '';
  return (
    <form
      key={search}
      class="search-box"
      role="search"
      aria-label="All topics"
      onSubmit={onSubmit((form) => openSearch({ search: textOf(form, 'search') }))}
    >
      <input
        name="search"
        type="search"
        aria-label="Search all topics"
        placeholder="Search all topics"
        autocapitalize="off"
        defaultValue={search}
      />
    </form>
  );
}
