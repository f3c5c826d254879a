/** The index of each kind is stored on disk. */
export const OUTPUT_KINDS = ['output', 'superseded', 'truncated'] as const;

/** Values that a retry supersedes together. See `docs/internals/queue-rules.md#output`. */
export interface OutputSection {
  /** The step whose function emitted the values, or an empty string if the handler emitted them outside steps. */
  readonly step: string;
  /** The number of the section within its job, starting at 1. */
  readonly section: number;
  readonly attempt: number;
}

/** A `truncated` event has the section and the attempt 0. */
export interface OutputEvent extends OutputSection {
  readonly kind: (typeof OUTPUT_KINDS)[number];
  readonly at: number;
  /** The topic whose handler caused the event. */
  readonly topicNumber: number;
  /** The value as JSON text. It is empty unless the kind is `output`. */
  readonly value: Buffer;
}

/** A position in the output of a job. Both numbers start at 0. */
export interface OutputPosition {
  readonly page: number;
  readonly index: number;
}

export interface OutputPage {
  readonly events: readonly OutputEvent[];
  /** Whether new events would be added to this page. */
  readonly isLast: boolean;
}

/** The output that the handler of one topic has emitted outside steps. */
export interface HandlerOutput {
  readonly topicNumber: number;
  /** The section that no recorded step has confirmed yet, or 0. */
  readonly section: number;
  readonly attempt: number;
}

export interface OutputSummary {
  /** The size that counts toward `OUTPUT_BYTES_MAX`. */
  readonly bytes: number;
  /** Whether any value was dropped. */
  readonly isTruncated: boolean;
  /** One item for each of the latest `OUTPUT_TOPICS_MAX` topics, oldest first. */
  readonly handlers: readonly HandlerOutput[];
}

/** Read-only access to the output in the flow of a job. The methods return `undefined` if the flow has none. */
export interface OutputsView {
  find(flow: number): OutputSummary | undefined;
  /** Returns the events from a position to the end of its page. */
  read(flow: number, from: OutputPosition): OutputPage | undefined;
}
