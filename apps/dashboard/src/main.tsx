import 'uplot/dist/uPlot.min.css';
import './styles/base.css';
import './styles/pages.css';
import { render } from 'preact';
import { useEffect, useErrorBoundary, useRef } from 'preact/hooks';
import { connection } from './api.ts';
import { ClusterPage } from './cluster/cluster-page.tsx';
import { ignoreRepeatedPresses } from './components/forms.tsx';
import { Notices, Problem } from './components/notices.tsx';
import { FlowPage } from './flows/flow-page.tsx';
import { FlowsPage } from './flows/flows-page.tsx';
import { Login } from './login.tsx';
import { MessagePage } from './messages/message-page.tsx';
import { OverviewPage } from './overview/overview-page.tsx';
import {
  CLUSTER_HREF,
  type Route,
  flowsHref,
  route,
  schedulesHref,
  topicsHref,
  workersHref,
} from './route.ts';
import { SchedulePage } from './schedules/schedule-page.tsx';
import { SchedulesPage } from './schedules/schedules-page.tsx';
import { SearchBox } from './search/search-box.tsx';
import { SearchPage } from './search/search-page.tsx';
import { logOut, may, resumeSession, session } from './session.ts';
import { withStorage } from './storage.ts';
import { Store, useStore } from './store.ts';
import { TopicPage } from './topics/topic-page.tsx';
import { TopicsPage } from './topics/topics-page.tsx';
import { WorkersPage } from './workers/workers-page.tsx';

const PAGES = {
  overview: { title: 'Overview', href: '#/' },
  topics: { title: 'Topics', href: topicsHref() },
  flows: { title: 'Flows', href: flowsHref() },
  workers: { title: 'Workers', href: workersHref() },
  schedules: { title: 'Schedules', href: schedulesHref() },
  cluster: { title: 'Cluster', href: CLUSTER_HREF },
};

function App() {
  const current = useStore(route);
  const { caller, isKnown } = useStore(session);
  const main = useRef<HTMLElement>(null);
  const view = [current.page, current.topic, current.id, current.schedule].join('\n');
  const first = useRef(view);
  useEffect(() => {
    const title = current.page === 'search' ? 'Search' : PAGES[current.page].title;
    const name = current.topic ?? current.schedule ?? title;
    document.title = [current.id, name, 'RRMQ'].filter(Boolean).join(' · ');
    // Move the focus after navigation, so that screen readers and the Tab key start at the new page.
    if (first.current !== view) main.current?.focus();
    first.current = '';
  }, [view]);
  return (
    <>
      <Header page={caller && current.page} hasToken={caller?.hasToken === true} />
      <main ref={main} tabIndex={-1}>
        <Unreachable />
        {caller === undefined ? isKnown && <Login /> : <Page key={view} {...current} />}
      </main>
      <Notices />
    </>
  );
}

function Page({ page, topic, id, schedule, query }: Route) {
  const [error] = useErrorBoundary() as [unknown, unknown];
  if (error !== undefined) return <Problem error={error} />;
  if (page === 'overview') return <OverviewPage />;
  if (page === 'workers') return <WorkersPage query={query} />;
  if (page === 'search') return <SearchPage query={query} />;
  if (page === 'cluster') return <ClusterPage />;
  if (page === 'flows')
    return id === undefined ? <FlowsPage query={query} /> : <FlowPage id={id} query={query} />;
  if (schedule !== undefined) return <SchedulePage name={schedule} />;
  if (page === 'schedules') return <SchedulesPage query={query} />;
  if (topic === undefined) return <TopicsPage query={query} />;
  if (id === undefined) return <TopicPage name={topic} query={query} />;
  return <MessagePage topic={topic} id={id} />;
}

function Header({ page, hasToken }: { page: Route['page'] | undefined; hasToken: boolean }) {
  const { base } = useStore(connection);
  const isDark = useStore(dark);
  const { host, origin } = new URL(base);
  return (
    <header class="top">
      <span class="brand">RRMQ</span>
      {page !== undefined && (
        <nav aria-label="Main">
          {Object.entries(PAGES).map(([each, { title, href }]) => (
            <a key={each} href={href} aria-current={page === each && 'page'}>
              {title}
            </a>
          ))}
        </nav>
      )}
      <span class="through muted" role="status">
        {origin !== location.origin && (
          <>
            Now connected to <a href={`${base}ui/${location.hash}`}>{host}</a>
          </>
        )}
      </span>
      {page !== undefined && may('read') && <SearchBox />}
      <button class="quiet" onClick={() => chooseTheme(!isDark)}>
        {isDark ? 'Light' : 'Dark'} theme
      </button>
      {hasToken && (
        <button class="quiet" onClick={() => logOut()}>
          Log out
        </button>
      )}
    </header>
  );
}

function Unreachable() {
  const { isLost, members } = useStore(connection);
  if (!isLost) return null;
  return (
    <p class="banner bad" role="alert">
      Cannot reach any node, so the data shown may be out of date. Reconnecting…
      {members.map((url) => (
        <>
          {' '}
          <a href={`${url}ui/${location.hash}`}>{new URL(url).host}</a>
        </>
      ))}
    </p>
  );
}

const THEME = 'rrmq-theme';
const prefersDark = matchMedia('(prefers-color-scheme: dark)');
const dark = new Store(prefersDark.matches);

/** Applies a theme. The choice is only stored if it differs from the system preference. */
function chooseTheme(isDark: boolean): void {
  const theme = isDark ? 'dark' : 'light';
  const isOverride = isDark !== prefersDark.matches;
  document.documentElement.style.colorScheme = isOverride ? theme : '';
  dark.set(isDark);
  withStorage('localStorage', (storage) =>
    isOverride ? storage.setItem(THEME, theme) : storage.removeItem(THEME),
  );
}

const storedTheme = withStorage('localStorage', (storage) => storage.getItem(THEME));
if (storedTheme) chooseTheme(storedTheme === 'dark');
prefersDark.addEventListener('change', ({ matches }) => chooseTheme(matches));
ignoreRepeatedPresses();
void resumeSession();
render(<App />, document.querySelector('#app') ?? document.body);
