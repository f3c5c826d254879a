// The changes that a search offers. Each selects only jobs that the search finds.
import { stateOf } from '../messages/content.ts';
import type { Query } from '../route.ts';
import { may } from '../session.ts';
import type { FilterChange } from './filter-dialog.tsx';
import type { Result } from './use-results.ts';

type Offer = readonly [label: string, change: FilterChange];

/** Returns the changes that apply to some of the results, with the labels of their buttons. */
export function listOffers(query: Query, results: readonly Result[], isComplete: boolean): Offer[] {
  const managed = results.filter(
    ({ topic, parkedIn = topic }) => may('manage', topic) && may('manage', parkedIn),
  );
  const dead = managed.filter(({ state }) => state === 'dead');
  // A token can manage more topics than it can search.
  const onlyReadable = !may('read', '*');
  return [
    ...listRedrives(isComplete ? endAfter(query, dead) : query, dead),
    ...listOtherChanges(query, managed),
  ].map(([label, change]) => [label, { ...change, ...(onlyReadable && { onlyReadable }) }]);
}

/** Leaves out the jobs that have died since the search, because its results do not refresh. */
function endAfter(query: Query, dead: readonly Result[]): Query {
  // A parked job was published to its dead-letter topic when it failed.
  const lastMs = dead.reduce(
    (latest, { death, publishedAt }) => Math.max(latest, Date.parse(death?.at ?? publishedAt)),
    0,
  );
  return { ...query, until: new Date(lastMs + 1).toISOString() };
}

function listRedrives(query: Query, dead: readonly Result[]): Offer[] {
  const { topic } = query;
  const own: Offer[] = dead.some((job) => job.topic === (topic ?? job.topic))
    ? [['Redrive matching', { action: 'redrive', query }]]
    : [];
  // A redrive of a dead-letter topic selects its own dead letters, but not the jobs that it holds for other topics.
  if (topic === undefined || !dead.some(({ parkedIn }) => parkedIn === topic)) return own;
  const label = own.length === 0 ? 'Redrive matching' : 'Redrive matching to their origin';
  const change = { query: { ...query, topic: undefined }, parkedIn: topic };
  return [...own, [label, { action: 'redrive', ...change }]];
}

function listOtherChanges(query: Query, jobs: readonly Result[]): Offer[] {
  const states = new Set(jobs.map(stateOf));
  // Scheduled jobs run early only if the search asks for their state.
  const { state = 'all' } = query;
  const isForSteps = state === 'waiting' || (state === 'all' && !states.has('retrying'));
  const due = { ...query, state: isForSteps ? 'step-retrying' : state.replace('all', 'retrying') };
  const offers: Offer[] = [];
  if (
    (states.has(due.state) && /retrying|scheduled/.test(due.state)) ||
    (state === 'delayed' && states.size > 0)
  )
    offers.push(['Run matching now', { action: 'run-now', query: due }]);
  // A parked job is listed as dead, but a reject would select it as a ready job of its dead-letter topic.
  const hasParked = jobs.some(({ parkedIn }) => parkedIn !== undefined);
  const scope = hasParked ? ({ includeParked: false } as const) : {};
  if ([...states].some((each) => each !== 'dead' && each !== 'completed'))
    offers.push(['Reject matching', { action: 'reject', query, ...scope }]);
  return offers;
}
