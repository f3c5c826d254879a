import { type Action, createsOnce, once } from '../action.ts';
import { getQueueAttributes, setQueueAttributes } from './attributes.ts';
import { cancelMessageMoveTask, listMessageMoveTasks, startMessageMoveTask } from './move-tasks.ts';
import { addPermission, removePermission } from './permissions.ts';
import {
  createQueue,
  deleteQueue,
  getQueueUrl,
  listDeadLetterSourceQueues,
  listQueues,
  purgeQueue,
} from './queues.ts';
import { receiveMessage } from './receive.ts';
import { sendMessage, sendMessageBatch } from './send.ts';
import {
  changeMessageVisibility,
  changeMessageVisibilityBatch,
  deleteMessage,
  deleteMessageBatch,
} from './settle.ts';
import { listQueueTags, tagQueue, untagQueue } from './tags.ts';

/** The SQS actions by name. */
export const sqsActions: Readonly<Record<string, Action>> = {
  AddPermission: once(addPermission),
  CancelMessageMoveTask: once(cancelMessageMoveTask),
  ChangeMessageVisibility: changeMessageVisibility,
  ChangeMessageVisibilityBatch: changeMessageVisibilityBatch,
  CreateQueue: createsOnce(createQueue),
  DeleteMessage: deleteMessage,
  DeleteMessageBatch: deleteMessageBatch,
  DeleteQueue: once(deleteQueue),
  GetQueueAttributes: getQueueAttributes,
  GetQueueUrl: getQueueUrl,
  ListDeadLetterSourceQueues: listDeadLetterSourceQueues,
  ListMessageMoveTasks: listMessageMoveTasks,
  ListQueueTags: listQueueTags,
  ListQueues: listQueues,
  PurgeQueue: once(purgeQueue),
  ReceiveMessage: receiveMessage,
  RemovePermission: once(removePermission),
  SendMessage: sendMessage,
  SendMessageBatch: sendMessageBatch,
  SetQueueAttributes: once(setQueueAttributes),
  StartMessageMoveTask: once(startMessageMoveTask),
  TagQueue: once(tagQueue),
  UntagQueue: once(untagQueue),
};
