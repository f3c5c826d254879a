import { type Service, createsOnce, once } from '../action.ts';
import { snsErrors } from '../protocol/sns-errors.ts';
import { publish, publishBatch } from './publish.ts';
import * as subscriptions from './subscriptions.ts';
import * as topics from './topics.ts';

export const sns: Service = {
  version: '2010-03-31',
  namespace: 'http://sns.amazonaws.com/doc/2010-03-31/',
  errors: snsErrors,
  actions: {
    CreateTopic: createsOnce(topics.createTopic),
    DeleteTopic: once(topics.deleteTopic),
    ListTopics: topics.listTopics,
    GetTopicAttributes: topics.getTopicAttributes,
    SetTopicAttributes: once(topics.setTopicAttributes),
    TagResource: once(topics.tagResource),
    UntagResource: once(topics.untagResource),
    ListTagsForResource: topics.listTagsForResource,
    Subscribe: createsOnce(subscriptions.subscribe),
    Unsubscribe: once(subscriptions.unsubscribe),
    ListSubscriptions: subscriptions.listSubscriptions,
    ListSubscriptionsByTopic: subscriptions.listSubscriptionsByTopic,
    GetSubscriptionAttributes: subscriptions.getSubscriptionAttributes,
    SetSubscriptionAttributes: once(subscriptions.setSubscriptionAttributes),
    Publish: publish,
    PublishBatch: publishBatch,
  },
};
