import { ACCEPT_CHANGES } from './accept-changes.ts';
import { ADD_CHILDREN } from './add-children.ts';
import { ADVANCE } from './advance.ts';
import { APPEND_OUTPUT } from './append-output.ts';
import { CANCEL_REDRIVE } from './cancel-redrive.ts';
import { CHANGE_LEASED } from './change-leased.ts';
import { CHANGE_MESSAGE } from './change.ts';
import { CREATE_TOPIC } from './create-topic.ts';
import { CommandTable } from './definition.ts';
import { DELETE_TOPIC } from './delete-topic.ts';
import { PUBLISH_FLOW_BATCH } from './flow-batch.ts';
import { CANCEL_FLOW, PUBLISH_FLOW } from './flows.ts';
import { CANCEL_MOVE, START_MOVE } from './moves.ts';
import { PAUSE_KEY } from './pause-key.ts';
import { PAUSE_TOPIC } from './pause-topic.ts';
import { POP } from './pop.ts';
import { PUBLISH } from './publish.ts';
import { PURGE } from './purge.ts';
import { RECEIVE } from './receive.ts';
import { RECORD_STEPS } from './record-steps.ts';
import { REDRIVE } from './redrive.ts';
import { REMOVE } from './remove.ts';
import { RENEW_SECRET } from './renew-secret.ts';
import { REPLAN_SCHEDULES } from './replan-schedules.ts';
import { REPLAY } from './replay.ts';
import { RESUME_JOB } from './resume-job.ts';
import {
  ADVANCE_SCHEDULES,
  DELETE_SCHEDULE,
  PAUSE_SCHEDULE,
  PUT_SCHEDULE,
  RUN_SCHEDULE,
} from './schedules.ts';
import { SET_BUDGET } from './set-budget.ts';
import { SETTLE } from './settle.ts';
import { SIGNAL } from './signal.ts';
import { SKIP_IDS } from './skip-ids.ts';
import { STORE_RESPONSE } from './store-response.ts';
import { SUBSCRIBE, UNSUBSCRIBE } from './subscribe.ts';
import { UPDATE_TOPIC } from './update-topic.ts';

/** The commands that can be used with an idempotency key. Add new topic commands here. */
export const PLAIN_DEFINITIONS = [
  CREATE_TOPIC,
  UPDATE_TOPIC,
  DELETE_TOPIC,
  PAUSE_TOPIC,
  PAUSE_KEY,
  PUBLISH,
  POP,
  RECEIVE,
  SETTLE,
  REDRIVE,
  CANCEL_REDRIVE,
  PURGE,
  REMOVE,
  CHANGE_MESSAGE,
  CHANGE_LEASED,
  REPLAY,
  PUBLISH_FLOW,
  PUBLISH_FLOW_BATCH,
  CANCEL_FLOW,
  RECORD_STEPS,
  ADD_CHILDREN,
  RESUME_JOB,
  SIGNAL,
  ACCEPT_CHANGES,
  APPEND_OUTPUT,
  START_MOVE,
  CANCEL_MOVE,
  SUBSCRIBE,
  UNSUBSCRIBE,
  PUT_SCHEDULE,
  DELETE_SCHEDULE,
  PAUSE_SCHEDULE,
  RUN_SCHEDULE,
  ADVANCE_SCHEDULES,
  REPLAN_SCHEDULES,
  ADVANCE,
  SET_BUDGET,
  RENEW_SECRET,
  SKIP_IDS,
  STORE_RESPONSE,
] as const;

type Definition = (typeof PLAIN_DEFINITIONS)[number];

/** A command that can be used with an idempotency key. */
export type PlainCommand = Parameters<Definition['encode']>[0];
export type DecodedPlainCommand = ReturnType<Definition['read']>;

export const PLAIN_COMMANDS = new CommandTable<PlainCommand, DecodedPlainCommand>(
  PLAIN_DEFINITIONS,
);
