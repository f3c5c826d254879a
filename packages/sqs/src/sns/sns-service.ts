import type { Service } from '../action.ts';
import { snsErrors } from '../protocol/sns-errors.ts';
import { publish, publishBatch } from './publish.ts';
import * as subscriptions from './subscriptions.ts';
import * as topics from './topics.ts';

export const sns: Service = {
  version: '2010-03-31',
  namespace: 'http://sns.amazonaws.com/doc/2010-03-31/',
  errors: snsErrors,
  actions: {
    CreateTopic: topics.createTopic,
    DeleteTopic: topics.deleteTopic,
    ListTopics: topics.listTopics,
    GetTopicAttributes: topics.getTopicAttributes,
    SetTopicAttributes: topics.setTopicAttributes,
    TagResource: topics.tagResource,
    UntagResource: topics.untagResource,
    ListTagsForResource: topics.listTagsForResource,
    Subscribe: subscriptions.subscribe,
    Unsubscribe: subscriptions.unsubscribe,
    ListSubscriptions: subscriptions.listSubscriptions,
    ListSubscriptionsByTopic: subscriptions.listSubscriptionsByTopic,
    GetSubscriptionAttributes: subscriptions.getSubscriptionAttributes,
    SetSubscriptionAttributes: subscriptions.setSubscriptionAttributes,
    Publish: publish,
    PublishBatch: publishBatch,
  },
};
