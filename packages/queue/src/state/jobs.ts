import type { MessageState } from '../message/message.ts';

/** A purge that goes on, step by step. Replaced as a whole. */
export interface PurgeJob {
  readonly state: MessageState | 'all';
  /** Only messages that were published by then, in ms since the Unix epoch. */
  readonly publishedBy: number;
  /** Only these sequences: those that the topic had when it began. */
  readonly through: number;
  /** It has looked at sequences up to this one, of live messages, then of dead letters. */
  readonly after: number;
  readonly looksAt: 'live' | 'dead';
  /** When it was begun or went on last: its next step is due at once. In ms since the Unix epoch. */
  readonly nextAt: number;
}

/** A redrive that goes on, step by step. Replaced as a whole. */
export interface RedriveJob {
  /** The topic that gets the dead letters: the redrive ends with it, whatever comes under its name. */
  readonly to: { readonly name: string; readonly number: number };
  /** Dead letters that it has moved. */
  readonly moved: number;
  /** Number of dead letters that it may still move. */
  readonly left: number;
  /** Number of dead letters that were there when it began and that it has not met; no more than there are dead letters. */
  readonly unmet: number;
  /** It looks behind this sequence: this one, and others before it, were too large for the target. 0 at first. */
  readonly after: number;
  readonly ratePerSecond: number | undefined;
  /** When its next step is due, unless it waits; in ms since the Unix epoch. */
  readonly nextAt: number;
  /** It met a body of so many bytes that had no room: it waits until there is. */
  readonly waitsFor: number | undefined;
}

/** Dead letters that the redrive shall still move. */
export const remainingOf = ({ left, unmet }: RedriveJob): number => Math.min(left, unmet);
