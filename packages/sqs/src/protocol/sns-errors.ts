import { AwsError, type ServiceErrors } from '../errors.ts';

/** Returns the error for a bad parameter. `problem` starts with the parameter's name. */
export const invalidParameter = (problem: string): AwsError =>
  snsErrors.invalid(`Invalid parameter: ${problem}`);

export const snsError = (code: string, message: string, status = 400): AwsError =>
  new AwsError({ code, status }, message);

export const notFound = (message: string): AwsError => snsError('NotFound', message, 404);

export const snsErrors: ServiceErrors = {
  missing: invalidParameter,
  invalid: (message) => snsError('InvalidParameter', message),
  notFound: () => notFound('Topic does not exist'),
  denied: (message) => snsError('AuthorizationError', message, 403),
};

/** Runs code that SNS shares with SQS, and changes the codes of its errors to those of SNS. */
export function withSnsErrors<Result>(run: () => Result, code = 'InvalidParameter'): Result {
  try {
    return run();
  } catch (error) {
    if (!(error instanceof AwsError)) throw error;
    const isBatchError = error.code.startsWith('AWS.SimpleQueueService.');
    const own = isBatchError ? error.code.slice(error.code.lastIndexOf('.') + 1) : code;
    throw snsError(own, error.message);
  }
}
