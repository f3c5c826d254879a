// Checks that the dry run of a destructive operation counts the messages that listings show.
import type { PeekedBody } from '@rrmq/contract/internal';
import type { Era } from './actor.ts';
import type { Api } from './api.ts';
import { type TopicView, readTopic } from './listings.ts';
import { KEYS } from './publishing.ts';

interface Preview {
  readonly title: string;
  /** The lowest and the highest count that the listings allow. */
  readonly listed: readonly [number, number];
  /** Runs the dry run. Returns `undefined` if the node says that it could not count everything. */
  count(api: Api): Promise<number | undefined>;
}

const query = { dryRun: true };

const STATES = ['all', 'ready', 'leased', 'delayed', 'waiting', 'dead', 'completed'];

/** Expiring messages can circle between dead-letter topics forever, so the log may never come to rest. */
const ATTEMPTS_MAX = 5;

const exactly = (count: number) => [count, count] as const;

const select = (views: readonly TopicView[], wanted: string): PeekedBody[] =>
  views
    .flatMap(({ messages }) => messages)
    .filter(({ state }) => (wanted === 'all' ? state !== 'completed' : state === wanted));

/**
 * Returns the jobs that failed in a topic and are ready in its dead-letter topic. A response does not say where a redriven
 * job first failed, so such a job is included only with `withUncertain`.
 */
function selectParked(
  all: readonly TopicView[],
  { topic }: TopicView,
  withUncertain: boolean,
): PeekedBody[] {
  const holder = all.find((view) => view.topic.name === topic.settings.deadLetterTo?.topic);
  if (holder === undefined) return [];
  // A job that has run before and is back in its first topic is an ordinary job there, and so is a copy from `copyDeadTo`.
  return select([holder], 'ready').filter(
    ({ origin, redrives }) =>
      origin?.topic === topic.name &&
      origin.copy !== true &&
      (redrives === undefined
        ? !(origin.deliveries > 0 && origin.id.startsWith(`${holder.topic.number}-`))
        : withUncertain),
  );
}

/** Returns whether a topic could fill up before a redrive reaches a durable parent, which is a documented limit of the counts. */
function mayFillUp(view: TopicView): boolean {
  const { settings, stats } = view.topic;
  const dead = select([view], 'dead');
  const room =
    (settings.limits.maxMessages ?? Infinity) - (select([view], 'all').length - dead.length);
  const fits =
    dead.length <= room && stats.bytes + stats.deadBytes <= (settings.limits.maxBytes ?? Infinity);
  return room > 0 && !fits && dead.some(({ ownFlow }) => ownFlow !== undefined);
}

/** Describes the bulk operations on one topic, or on all topics. */
function listBulkPreviews(all: readonly TopicView[], only?: TopicView): Preview[] {
  const views = only === undefined ? all : [only];
  const bulk = (fields: object, listed: Preview['listed']): Preview => ({
    title: `${JSON.stringify(fields)} in ${only?.topic.name ?? 'all topics'}`,
    listed,
    async count(api) {
      for (let [matched, page] = [0, {}]; ;) {
        const request = { query, body: { ...fields, ...page }, isRepeatable: true };
        const { body } = await (only === undefined
          ? api.read('changeAllTopics', request)
          : api.read('changeMessages', { ...request, params: { topic: only.topic.name } }));
        if (body.cascadeIncomplete === true) return undefined;
        matched += body.matched;
        if (body.nextCursor === null) return matched;
        page = { cursor: body.nextCursor };
      }
    },
  });
  const [unfinished, dead] = [select(views, 'all'), select(views, 'dead')];
  const countFailed = (withUncertain: boolean): number =>
    dead.length + views.flatMap((view) => selectParked(all, view, withUncertain)).length;
  const uncertain = views.some(mayFillUp)
    ? dead.filter(({ flow }) => flow !== undefined).length
    : 0;
  const [key] = KEYS;
  return [
    // Deleting a waiting step fails its dependents, which a later step then no longer selects.
    ...STATES.filter((state) => state !== 'waiting').map((state) =>
      bulk({ action: 'delete', state }, exactly(select(views, state).length)),
    ),
    bulk(
      { action: 'delete', state: 'all', filter: { key } },
      exactly(unfinished.filter((each) => each.key === key).length),
    ),
    bulk({ action: 'reject', state: 'all' }, exactly(unfinished.length - dead.length)),
    bulk({ action: 'redrive', state: 'dead' }, [countFailed(false) - uncertain, countFailed(true)]),
  ];
}

function listTopicPreviews(view: TopicView): Preview[] {
  const { name, settings } = view.topic;
  const request = { params: { topic: name }, query, isRepeatable: true };
  const dead = select([view], 'dead');
  // A redrive task omits the messages that can never fit, and the steps that wait for a dependency.
  const sizeMax = Math.min(
    settings.limits.maxBytes ?? Infinity,
    settings.limits.maxMessageBytes ?? Infinity,
  );
  const movable = dead.filter(
    ({ flow, sizeBytes = 0 }) => flow === undefined && sizeBytes <= sizeMax,
  );
  return [
    ...STATES.map((state): Preview => ({
      title: `a purge of ${state} messages in ${name}`,
      listed: exactly(select([view], state).length),
      count: async (api) =>
        (await api.read('purgeTopic', { ...request, body: { state } })).body.purged,
    })),
    {
      title: `the deletion of ${name}`,
      listed: exactly(select([view], 'all').length),
      count: async (api) => (await api.read('deleteTopic', request)).body.messages,
    },
    {
      title: `a redrive task in ${name}`,
      listed: [movable.length, dead.length],
      async count(api) {
        const { body } = await api.read('redrive', { ...request, body: {} });
        return body.moved + body.remaining;
      },
    },
  ];
}

/**
 * Compares dry runs with listings. No actor may be active, but timers still change messages. A difference is therefore
 * a violation only if no entry was applied from before the listings until after the dry run. Otherwise, that dry run is
 * repeated with new listings, and may remain undecided.
 */
export async function comparePreviews({
  api,
  history,
}: Era): Promise<{ readonly previews: number; readonly undecided: number }> {
  history.add('PREVIEWS');
  const decided = new Set<string>();
  let previews: Preview[] = [];
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const { body, index } = await api.read('listTopics');
    const views = await Promise.all(body.topics.map(({ name }) => readTopic(api, name)));
    previews = [
      ...listBulkPreviews(views),
      ...views.flatMap((view) => [...listBulkPreviews(views, view), ...listTopicPreviews(view)]),
    ];
    // A topic refuses some dry runs while it runs a task.
    if (views.some(({ topic }) => (topic.purge ?? topic.redrive) !== undefined)) continue;
    for (const preview of previews.filter(({ title }) => !decided.has(title))) {
      const [min, max] = preview.listed;
      const count = await preview.count(api);
      if (count === undefined) continue;
      if (count < min || count > max) {
        if ((await api.read('listTopics')).index !== index) continue;
        history.violate(
          'previews equal listings',
          `At index ${index}, a dry run of ${preview.title} counts ${count}, but the listings give ${min === max ? min : `${min} to ${max}`}.`,
        );
      }
      decided.add(preview.title);
    }
    if (decided.size === previews.length) break;
  }
  return { previews: previews.length, undecided: previews.length - decided.size };
}
