import type { JobDefinitions, JobTypes } from './common/named-jobs.ts';
import type { CallOptions } from './common/options.ts';
import type { BatchOptions, ConsumeOptions, HandleOptions } from './consuming/consuming.ts';
import type { Delivery } from './consuming/jobs/delivery.ts';
import type { Consumer } from './consuming/receiving/consumer.ts';
import type { Handler, HandlerConsumer } from './consuming/running/handler-consumer.ts';
import type { NewMessage, PublishReceipt } from './messages/message-codec.ts';
import type { PublishOptions } from './publishing/publishing.ts';
import type { Topic } from './topic.ts';

type NameOf<Jobs> = keyof Jobs & string;
type AnyBody<Jobs> = JobTypes<Jobs[keyof Jobs]>['body'];

type NamedMessage<Jobs> = {
  [Name in NameOf<Jobs>]: NewMessage<JobTypes<Jobs[Name]>['input']> & { readonly name: Name };
}[NameOf<Jobs>];

/** A job whose `name` narrows the types of its body and its result. */
type NamedJob<Jobs> = {
  [Name in NameOf<Jobs>]: Delivery<JobTypes<Jobs[Name]>['body'], JobTypes<Jobs[Name]>['result']> & {
    readonly name: Name;
  };
}[NameOf<Jobs>];

type NamedHandlers<Jobs> = {
  readonly [Name in keyof Jobs]: Handler<
    JobTypes<Jobs[Name]>['body'],
    JobTypes<Jobs[Name]>['result']
  >;
};

/** The `Topic` of a definition with `jobs`, where the name of a job selects the types of its body and its result. */
export interface NamedTopic<Jobs extends JobDefinitions> extends Omit<
  Topic<AnyBody<Jobs>, unknown, JobTypes<Jobs[keyof Jobs]>['input']>,
  'publish' | 'publishMany' | 'publishAndWait' | 'consume' | 'consumeBatch'
> {
  publish<Name extends NameOf<Jobs>>(
    body: JobTypes<Jobs[Name]>['input'],
    options: PublishOptions & { readonly name: Name },
  ): Promise<PublishReceipt>;
  publishMany(
    messages: readonly NamedMessage<Jobs>[],
    options?: CallOptions,
  ): Promise<PublishReceipt[]>;
  publishAndWait<Name extends NameOf<Jobs>>(
    body: JobTypes<Jobs[Name]>['input'],
    options: PublishOptions & { readonly name: Name },
  ): Promise<JobTypes<Jobs[Name]>['result']>;
  // TypeScript 7 explains only why the last overload that it tries failed, which is this one.
  consume(
    handler: Handler<AnyBody<Jobs>> | NamedHandlers<Jobs>,
    options?: HandleOptions<AnyBody<Jobs>>,
  ): HandlerConsumer<AnyBody<Jobs>>;
  consumeBatch(
    handler: (jobs: NamedJob<Jobs>[]) => unknown,
    options?: BatchOptions<AnyBody<Jobs>>,
  ): HandlerConsumer<AnyBody<Jobs>>;
}

// TypeScript tries the overloads of a later declaration first, but `ReturnType` and `Parameters`
// still read the overload that is declared last.
export interface NamedTopic<Jobs extends JobDefinitions> {
  consume(
    handlers: NamedHandlers<Jobs>,
    options?: HandleOptions<AnyBody<Jobs>>,
  ): HandlerConsumer<AnyBody<Jobs>>;
  consume(
    handler: Handler<AnyBody<Jobs>>,
    options?: HandleOptions<AnyBody<Jobs>>,
  ): HandlerConsumer<AnyBody<Jobs>>;
  consume(options?: ConsumeOptions<AnyBody<Jobs>>): Consumer<AnyBody<Jobs>>;
}
