import type { V1ReplyOf } from '@rrmq/contract';
import type { JobParts } from '../handlers/job.ts';
import type { JobStep } from './step-types.ts';

/** The object that a journal holds for a `calls` step. */
type ListedStep = Pick<JobStep, 'name' | 'phase'>;

/** The total size of the pages that a consumer keeps. */
const CHARS_MAX = 32_000_000;

/** The assumed size of a page besides its text. */
const PAGE_CHARS = 1000;

interface JobPages {
  readonly pages: Map<string, { readonly step: ListedStep; readonly text: string }>;
  chars: number;
}

const pageKey = (step: ListedStep, cursor: string | undefined): string =>
  `${cursor ?? 0} ${step.name}`;

/**
 * Keeps the responses that list the children of `job.callMany`, so that a resumed handler does not
 * download them again. They stay text, so that no handler can change what a later run receives.
 *
 * A page is valid only for the step object that it was read for. A journal replaces that object
 * whenever the step changes, and replaces all of them after a restore, a redrive or a move.
 */
export class ChildPages {
  readonly #charsMax: number;
  /** The job that has least recently added a page comes first. */
  readonly #jobs = new Map<string, JobPages>();
  #chars = 0;

  constructor(charsMax = CHARS_MAX) {
    this.#charsMax = charsMax;
  }

  find(id: string, step: ListedStep, cursor: string | undefined): string | undefined {
    const page = this.#jobs.get(id)?.pages.get(pageKey(step, cursor));
    return page?.step === step ? page.text : undefined;
  }

  keep(id: string, step: ListedStep, cursor: string | undefined, text: string): void {
    // A redrive of a child can still change the outcomes of a failed step.
    if (step.phase !== 'completed' && step.phase !== 'caught') return;
    const key = pageKey(step, cursor);
    const job: JobPages = this.#jobs.get(id) ?? { pages: new Map(), chars: 0 };
    const chars = job.chars + text.length - (job.pages.get(key)?.text.length ?? -PAGE_CHARS);
    // Each run reads its pages in the same order, so evicting the job's own would leave it no hits.
    if (chars > this.#charsMax) return;
    this.forget(id);
    for (const other of this.#jobs.keys()) {
      if (this.#chars + chars <= this.#charsMax) break;
      this.forget(other);
    }
    this.#jobs.set(id, { pages: job.pages.set(key, { step, text }), chars });
    this.#chars += chars;
  }

  forget(id: string): void {
    this.#chars -= this.#jobs.get(id)?.chars ?? 0;
    this.#jobs.delete(id);
  }
}

const caches = new WeakMap<JobParts, ChildPages>();

/** Returns the cache of a consumer. It has its own limit, so that results never evict a journal. */
export function getChildPages(parts: JobParts): ChildPages {
  const cache = caches.get(parts) ?? new ChildPages();
  caches.set(parts, cache);
  return cache;
}

type ChildPage = V1ReplyOf<'listChildren'>;

/** Yields the children of `job.callMany` in pages, and fetches only the pages that are not kept. */
export async function* listCachedChildren(
  parts: JobParts,
  id: string,
  step: ListedStep,
): AsyncGenerator<ChildPage['children'], void, undefined> {
  const { api, topic } = parts;
  const cache = getChildPages(parts);
  const readPage = async (cursor: string | undefined): Promise<ChildPage> => {
    const kept = cache.find(id, step, cursor);
    if (kept !== undefined) return api.values.parse(kept) as ChildPage;
    const query = { step: step.name, cursor };
    const request = { name: 'listChildren', params: { topic, id }, query } as const;
    const { body, text } = await api.pending.runUncounted({}, (scope) => api.call(request, scope));
    const isFinal = body.children.every(({ state }) =>
      ['completed', 'dead', 'removed'].includes(state),
    );
    if (isFinal) cache.keep(id, step, cursor, text);
    return body;
  };
  for (let cursor: string | null | undefined; cursor !== null;) {
    const page: ChildPage = await readPage(cursor);
    yield page.children;
    cursor = page.nextCursor;
  }
}
