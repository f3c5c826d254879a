// Supported API.

export { type ConsumerControl, RrmqConsumers } from './consumers.ts';
export {
  getTopicToken,
  InjectClient,
  InjectTopic,
  type JobOf,
  OnCompleted,
  OnDead,
  Processor,
  type ProcessorOptions,
  RRMQ_CLIENT,
  type TopicOf,
} from './decorators.ts';
export { RrmqModule } from './module.ts';
export { RRMQ_OPTIONS, type RrmqAsyncOptions, type RrmqOptions } from './options.ts';
