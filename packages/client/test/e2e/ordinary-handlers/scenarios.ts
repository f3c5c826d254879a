/** What each ordinary handler must do, in every language. The expectations describe the code as if nothing interrupted it. */

export interface Scenario {
  readonly effects: readonly string[];
  /** Default: none. */
  readonly result?: unknown;
  /** Set if the handler lets an error escape, so that its job becomes a dead letter with this reason. */
  readonly reason?: RegExp;
  /** A signal that arrives before the job starts. */
  readonly signal?: { readonly name: string; readonly payload: unknown };
  /** Set if the handler reads the clock. Its body's `dueAt` is this far ahead, and passes before it resumes. */
  readonly dueInMs?: number;
}

export interface Stopped extends Scenario {
  readonly advice: RegExp;
  /** Set if the job stops even without a resume. */
  readonly adviceStraight?: RegExp;
  /** The effects that the job has had when it stops. */
  readonly effectsBefore: readonly string[];
  /** Set if a redrive to the fixed handler finishes the job that has stopped. Default of `effects`: those of a new job. */
  readonly redrive?: { readonly fromStep?: string; readonly effects?: readonly string[] };
}

interface Unseen extends Scenario {
  readonly effectsResumed: readonly string[];
}

const PRICED = { effects: ['price 1', 'price 2', 'price 3', 'price 4'], result: [10, 20, 30, 40] };
const SYNCED = ['sync 1', 'sync 2', 'sync 3', 'sync 4'];

/** These handlers have the same effects and the same result with and without resumes. */
export const EQUAL: Readonly<Record<string, Scenario>> = {
  askForReview: { effects: ['review'] },
  pollBetweenSleeps: { effects: ['ready'] },
  pollAndReturn: { effects: [], result: 'done' },
  pollInSteps: { effects: [], result: 2 },
  pollByRetrying: { effects: ['ready'] },
  remindWhenDue: { effects: ['reminder'], dueInMs: 500 },
  sleepUntilDue: { effects: ['confirmation', 'reminder'], dueInMs: 500 },
  refuseLateReturn: { effects: [], result: 'too late' },
  computeDueDate: { effects: ['due 2020-03-01'] },
  readDateFromChild: { effects: [], result: 2020 },
  doubleTheTotal: { effects: ['charge 39.98'] },
  countBySeller: { effects: [], result: 2 },
  mailEachSellerOnce: { effects: ['mail 0', 'mail 1'] },
  uploadRenderedFile: { effects: ['upload 25504446'] },
  returnQueryResult: { effects: ['save', 'saved'] },
  priceAllItems: PRICED,
  syncEachItem: { effects: SYNCED },
  syncInPages: { effects: ['sync 1 2 3', 'sync 4'], result: 4 },
  loadInParallel: { effects: ['paid 1'] },
  callChildPerItem: { effects: ['price 1', 'price 2'], result: 30 },
  reportFailedChildren: { effects: ['ship 1', 'ship 3', 'ship 4', 'failed 2'] },
  unlockInFinally: { effects: ['lock', 'unlock'], result: 2 },
  refundFailedStep: { effects: ['charge', 'refund charge-1'], reason: /503/ },
  refundFailedChild: { effects: ['charge', 'refund'], result: 'refunded' },
  fallBackToPostOffice: { effects: ['letter'], result: { id: 'letter-1' } },
  commitInStep: { effects: ['reserve', 'charge'] },
  ignoreResponse: { effects: ['charge', 'receipt'] },
  transferWithTimeout: { effects: ['transfer'], result: 'transfer-1' },
  escalateWithoutApproval: { effects: ['ask', 'escalate'] },
  raceApprovalAndDeadline: {
    effects: ['approved by Ada'],
    signal: { name: 'approved', payload: 'Ada' },
  },
};

const READ_IN_STEP = /outside a step/;

/** These handlers stop with advice. The version that follows the advice belongs with the equal ones. */
export const STOPPED: Readonly<Record<string, Stopped>> = {
  shipIfPaid: {
    effects: ['ship'],
    result: 'shipped',
    advice: READ_IN_STEP,
    effectsBefore: [],
    redrive: {},
  },
  invoiceOnce: {
    effects: ['invoice'],
    result: 'sent',
    advice: READ_IN_STEP,
    effectsBefore: ['invoice'],
    redrive: {},
  },
  dripUntilUnsubscribed: {
    effects: ['newsletter'],
    advice: /job\.ack\(\)/,
    effectsBefore: ['newsletter'],
    redrive: {},
  },
  payWithCredit: { effects: ['receipt'], advice: READ_IN_STEP, effectsBefore: [], redrive: {} },
  nameStepByRequestId: { effects: ['charge'], advice: READ_IN_STEP, effectsBefore: ['charge'] },
  priceUnsyncedItems: {
    ...PRICED,
    advice: /in(side)? a step/,
    effectsBefore: PRICED.effects,
    redrive: {},
  },
  fanOutSignedUrls: {
    effects: ['price 1', 'price 2'],
    result: [10, 20],
    advice: /identity/,
    effectsBefore: ['price 1', 'price 2'],
  },
  syncUnsortedItems: {
    effects: SYNCED,
    advice: READ_IN_STEP,
    effectsBefore: ['sync 1'],
    redrive: {},
  },
  unlockAfterRequest: {
    effects: ['lock', 'convert 2', 'unlock'],
    // The handler resumes after the step in `finally`, before its error has escaped.
    advice: READ_IN_STEP,
    adviceStraight: /503.*into a step.*from-?step.*"unlock"/is,
    effectsBefore: ['lock', 'unlock'],
    redrive: { fromStep: 'unlock', effects: ['lock', 'unlock', 'convert 2', 'unlock'] },
  },
  checkResponse: {
    effects: ['charge', 'receipt'],
    advice: /stop using/i,
    adviceStraight: /stop using/i,
    effectsBefore: ['charge'],
    redrive: {},
  },
};

/** The SDK cannot see what these handlers do wrong, so "How a job resumes" in the manual names each mistake. */
export const UNSEEN: Readonly<Record<string, Unseen>> = {
  mailOutsideStep: { effects: ['welcome'], effectsResumed: ['welcome', 'welcome', 'welcome'] },
  numberInvoiceOutsideStep: {
    effects: ['create 1', 'mail 1'],
    effectsResumed: ['create 1', 'mail 2'],
  },
  assignInsideStep: { effects: ['paid'], effectsResumed: ['unknown'] },
  syncByPosition: { effects: SYNCED, effectsResumed: ['sync 1', 'sync 3'] },
  commitAroundSteps: { effects: ['reserve', 'charge'], effectsResumed: ['charge'] },
  claimAndSleep: { effects: ['invoice'], effectsResumed: [] },
};
