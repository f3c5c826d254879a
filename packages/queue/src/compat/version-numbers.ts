import { FEATURES } from '@rrmq/contract/features';
import { type Messages, messagesFeature } from '../message/job-fields.ts';

// Earlier releases exported these numbers.
export const VERSION_3 = 3;
export const VERSION_5 = 5;
export const VERSION_6 = 6;
export const VERSION_7 = 7;
export const VERSION_8 = 8;
export const VERSION_9 = 9;
export const VERSION_10 = 10;

export const jobVersionOf = (messages: Messages): number => FEATURES[messagesFeature(messages)];
