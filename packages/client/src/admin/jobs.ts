import {
  type FlowSummary,
  MESSAGES_PER_CALL_MAX,
  PAGE_LIMIT_DEFAULT,
  type V1ReplyOf,
} from '@rrmq/contract';
import { type BulkOptions, type BulkResult, runBulk, toRedriveAction } from './bulk.ts';
import type { ApiCaller } from '../transport/api-caller.ts';
import { requestWith } from '../transport/feature-support.ts';
import { FILTERS, type JobFilter, encodeFilter } from './job-filter.ts';
import { type StoredMessage, storedMessage } from '../messages/stored-message.ts';
import { checkOptions } from '../common/option-check.ts';
import { OPTIONS } from '../common/option-names.ts';
import type { CallOptions } from '../common/options.ts';
import { type TopicTarget, topicName } from '../common/topic-definition.ts';
import { readPages } from './requests.ts';

export interface CausesOptions extends JobFilter, CallOptions {
  /** Limits the result to this topic. Default: all topics that the token can receive from. */
  readonly topic?: TopicTarget | undefined;
}

export interface SearchOptions extends CausesOptions {
  /** Finds only results in this state. `all` omits `completed`. Default: every state. */
  readonly state?: StoredMessage['state'] | 'all' | undefined;
  /** Finds only this kind of result. Default: both. */
  readonly only?: 'jobs' | 'flows' | undefined;
  /** Requires `search` to equal an ID, a dedup ID or a key, which avoids a scan of the completed jobs. */
  readonly exact?: boolean | undefined;
}

export interface RedriveJobsOptions extends BulkOptions {
  /** Topic to move the jobs to. Requires `topic`. Default: the topic of each job. */
  readonly to?: TopicTarget | undefined;
  /** Makes each job forget this durable step and all later ones, so that they run again. Requires `ids`. */
  readonly fromStep?: string | undefined;
}

export interface DeleteJobsOptions extends BulkOptions {
  /** State of the jobs to delete. `all` omits `completed`. */
  readonly state: StoredMessage['state'] | 'all';
}

type FoundJob = StoredMessage & { readonly topic: string };

/** A result of a search, which is either a job or a flow. */
export type SearchResult =
  | { readonly job: FoundJob; readonly flow?: undefined }
  | { readonly flow: FlowSummary; readonly job?: undefined };

/** Dead letters grouped by topic and reason, with the number of jobs that each group blocks. */
export type RootCauses = V1ReplyOf<'listRootCauses'>;

/** Finds, redrives and deletes jobs across topics. Available as `client.jobs`. */
export class JobsClient {
  readonly #api: ApiCaller;

  constructor(api: ApiCaller) {
    this.#api = api;
  }

  /** Yields jobs and flows as they are found, starting with exact matches. `timeoutMs` applies to each page. */
  async *search(options: SearchOptions = {}): AsyncGenerator<SearchResult, void, undefined> {
    checkOptions('jobs.search()', options, OPTIONS.searchJobs);
    const { state, only, exact } = options;
    const filters = { ...buildQuery(options), state, only, exact: exact?.toString() };
    const query = { ...filters, limit: PAGE_LIMIT_DEFAULT };
    const request = { name: 'searchCluster', query, laterLimit: MESSAGES_PER_CALL_MAX } as const;
    for await (const page of readPages(this.#api, FILTERS, request, options)) {
      for (const flow of page.flows) yield { flow };
      for (const message of page.messages) yield { job: storedMessage(message) as FoundJob };
    }
  }

  /** Groups the dead letters that failed by themselves, and counts the jobs that they block. */
  async causes(options: CausesOptions = {}): Promise<RootCauses> {
    checkOptions('jobs.causes()', options, OPTIONS.causes);
    return requestWith(
      this.#api,
      FILTERS,
      { name: 'listRootCauses', query: buildQuery(options) },
      options,
    );
  }

  /** Retries each matching dead letter once. The operation continues through a leader change. */
  async redrive(options: RedriveJobsOptions = {}): Promise<BulkResult> {
    checkOptions('jobs.redrive()', options, OPTIONS.redriveJobs);
    return runBulk(this.#api, toRedriveAction(options), options);
  }

  /** Permanently deletes the matching jobs. */
  async delete(options: DeleteJobsOptions): Promise<BulkResult> {
    checkOptions('jobs.delete()', options, OPTIONS.deleteJobs);
    return runBulk(this.#api, { action: 'delete', state: options.state }, options);
  }
}

function buildQuery(options: CausesOptions): Record<string, string | undefined> {
  const { search, topic } = options;
  return { ...encodeFilter(options), search, in: options.in, topic: topicName(topic) };
}
