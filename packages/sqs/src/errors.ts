import type { NodeProblem } from '@rrmq/http-server/internal';

/** How an AWS error appears in responses. */
export interface ErrorKind {
  /** The code in XML responses, in the `x-amzn-query-error` header and in failed batch entries. */
  readonly code: string;
  readonly status: number;
  /** The `__type` in JSON responses. Defaults to the code, in the namespace of SQS. */
  readonly type?: string;
  /** A fixed message that replaces the error's own message in XML responses. */
  readonly xmlMessage?: string;
}

/** An error response. Actions throw this error, and the protocol of the request encodes it. */
export class AwsError extends Error {
  override readonly name = 'AwsError';
  readonly code: string;
  readonly status: number;
  readonly type: string;
  readonly xmlMessage: string;

  constructor(kind: ErrorKind, message: string) {
    super(message);
    const { code, status, type = `com.amazonaws.sqs#${code}`, xmlMessage = message } = kind;
    this.xmlMessage = xmlMessage;
    this.code = code;
    this.status = status;
    this.type = type;
  }

  get isSenderFault(): boolean {
    return this.status < 500;
  }
}

const sqs = (shape: string, code = shape, status = 400): ErrorKind => ({
  code,
  status,
  type: `com.amazonaws.sqs#${shape}`,
});

const prefixed = (shape: string, code = shape, status = 400): ErrorKind =>
  sqs(shape, `AWS.SimpleQueueService.${code}`, status);

/** Describes an error that all AWS services share. */
const common = (shape: string, code: string, status: number): ErrorKind => ({
  code,
  status,
  type: `com.amazon.coral.service#${shape}`,
});

const errorKinds = {
  QueueDoesNotExist: {
    ...prefixed('QueueDoesNotExist', 'NonExistentQueue'),
    xmlMessage: 'The specified queue does not exist for this wsdl version.',
  },
  QueueNameExists: sqs('QueueNameExists', 'QueueAlreadyExists'),
  EmptyBatchRequest: prefixed('EmptyBatchRequest'),
  TooManyEntriesInBatchRequest: prefixed('TooManyEntriesInBatchRequest'),
  BatchEntryIdsNotDistinct: prefixed('BatchEntryIdsNotDistinct'),
  InvalidBatchEntryId: prefixed('InvalidBatchEntryId'),
  BatchRequestTooLong: prefixed('BatchRequestTooLong'),
  UnsupportedOperation: prefixed('UnsupportedOperation'),
  MessageNotInflight: prefixed('MessageNotInflight'),
  PurgeQueueInProgress: prefixed('PurgeQueueInProgress', 'PurgeQueueInProgress', 403),
  OverLimit: sqs('OverLimit', 'OverLimit', 403),
  InvalidAddress: sqs('InvalidAddress', 'InvalidAddress', 404),
  InvalidAttributeName: sqs('InvalidAttributeName'),
  InvalidAttributeValue: sqs('InvalidAttributeValue'),
  InvalidMessageContents: sqs('InvalidMessageContents'),
  ReceiptHandleIsInvalid: sqs('ReceiptHandleIsInvalid', 'ReceiptHandleIsInvalid', 404),
  ResourceNotFoundException: sqs('ResourceNotFoundException', 'ResourceNotFoundException', 404),
  InvalidParameterValue: sqs('InvalidParameterValueException', 'InvalidParameterValue'),
  MissingParameter: sqs('MissingRequiredParameterException', 'MissingParameter'),
  InvalidAction: common('UnknownOperationException', 'InvalidAction', 400),
  MissingAction: common('MissingActionException', 'MissingAction', 400),
  MalformedInput: common('SerializationException', 'MalformedInput', 400),
  MalformedQueryString: common('MalformedQueryStringException', 'MalformedQueryString', 400),
  AccessDenied: common('AccessDeniedException', 'AccessDenied', 403),
  IncompleteSignature: common('IncompleteSignatureException', 'IncompleteSignature', 400),
  InvalidClientTokenId: common('UnrecognizedClientException', 'InvalidClientTokenId', 403),
  MissingAuthenticationToken: common(
    'MissingAuthenticationTokenException',
    'MissingAuthenticationToken',
    403,
  ),
  SignatureDoesNotMatch: common('InvalidSignatureException', 'SignatureDoesNotMatch', 403),
  InternalFailure: common('InternalFailure', 'InternalFailure', 500),
  ServiceUnavailable: common('ServiceUnavailableException', 'ServiceUnavailable', 503),
} satisfies Record<string, ErrorKind>;

/** Creates an SQS error, or an error that all AWS services share. */
export const awsError = (name: keyof typeof errorKinds, message: string): AwsError =>
  new AwsError(errorKinds[name], message);

export const queueDoesNotExist = (): AwsError =>
  awsError('QueueDoesNotExist', 'The specified queue does not exist.');

/** The errors whose code depends on the service. */
export interface ServiceErrors {
  /** Returns the error for a required parameter that the request lacks. */
  missing(parameter: string): AwsError;
  invalid(message: string): AwsError;
  /** Returns the error for a queue or topic that does not exist. */
  notFound(): AwsError;
  denied(message: string): AwsError;
}

export const sqsErrors: ServiceErrors = {
  missing: (parameter) =>
    awsError('MissingParameter', `The request must contain the parameter ${parameter}.`),
  invalid: (message) => awsError('InvalidParameterValue', message),
  notFound: queueDoesNotExist,
  denied: (message) => awsError('AccessDenied', message),
};

/** Translates an error of the node or the queue. Temporary conditions get the status 503, which AWS SDKs retry. */
export function fromProblem(
  { code, status, detail }: NodeProblem,
  errors: ServiceErrors,
): AwsError {
  if (code === 'unknown-topic') return errors.notFound();
  if (code === 'member-outdated') return awsError('UnsupportedOperation', detail);
  if (status === 401) return awsError('InvalidClientTokenId', detail);
  if (status === 403) return errors.denied(detail);
  if (status === 500) return awsError('InternalFailure', detail);
  const isTemporary =
    status > 500 || status === 307 || status === 429 || code === 'paused' || code === 'in-progress';
  return isTemporary ? awsError('ServiceUnavailable', detail) : errors.invalid(detail);
}

/** Maximum length of a value that an error repeats. It fits any valid receipt handle or redrive policy. */
const SHOWN_LENGTH_MAX = 1024;

/** Shortens a value from a request for an error message. */
export const shown = (value: string | number): string => String(value).slice(0, SHOWN_LENGTH_MAX);
