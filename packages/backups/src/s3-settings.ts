// Configures the AWS SDK where its defaults do not suit backups or the stores other than Amazon's.
import { S3Client, type S3ClientConfig } from '@aws-sdk/client-s3';
import { defaultProvider } from '@aws-sdk/credential-provider-node';
import {
  NODE_REGION_CONFIG_FILE_OPTIONS,
  NODE_REGION_CONFIG_OPTIONS,
  loadConfig,
} from '@smithy/core/config';
import { HttpRequest } from '@smithy/core/protocols';
import { LocationError } from './location.ts';
import { S3Transport, type TransportOptions } from './s3-transport.ts';

export interface S3Options extends TransportOptions {
  /**
   * The source of the access key, the region and the endpoint. For anything that it lacks, such as
   * a profile or a role, the AWS SDK reads `process.env`.
   */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Ends all requests, which then reject with the signal's reason. */
  readonly signal: AbortSignal;
}

type ReadVariable = (name: string) => string | undefined;

/** The SDK's default is one second, which the metadata service can exceed while a machine boots. */
const ROLE_TIMEOUT_MS = 5000;

const ignore = (): void => undefined;

/** Without a logger, the SDK writes its warnings to the console, between the lines of a JSON log. */
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

export function createClient(options: S3Options): S3Client {
  // A value from a secret file often ends with a line break.
  const read: ReadVariable = (name) => options.environment[name]?.trim() || undefined;
  // On Node.js 20, the SDK warns about its future releases, which the user cannot install here.
  process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
  const endpoint = readEndpoint(read);
  const client = new S3Client({
    credentials: chooseCredentials(read),
    region: chooseRegion(read),
    ...(endpoint !== undefined && { endpoint }),
    // Many other stores refuse Amazon's newer checksums, and a backup contains its own.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    // Some proxies reject this header, so the transport sends it only after a failure.
    expectContinueHeader: false,
    requestHandler: new S3Transport(options),
    logger,
  });
  preferPathStyle(client, read('AWS_S3_FORCE_PATH_STYLE')?.toLowerCase());
  omitOperationName(client);
  return client;
}

/** Removes the SDK's query parameter `x-id` before signing. It is not part of the S3 API, and some stores refuse it. */
function omitOperationName(client: S3Client): void {
  client.middlewareStack.add(
    (next) => (args) => {
      if (HttpRequest.isInstance(args.request)) delete args.request.query['x-id'];
      return next(args);
    },
    { step: 'build' },
  );
}

/**
 * Puts the bucket into the path for a custom endpoint, because few other stores have a host name for
 * each bucket. Only the SDK knows whether a profile names such an endpoint.
 */
function preferPathStyle({ config }: S3Client, forced: string | undefined): void {
  const resolve = config.endpointProvider;
  config.endpointProvider = (parameters, context) => {
    const ForcePathStyle =
      forced === undefined
        ? parameters.Endpoint !== undefined
        : forced !== 'false' && forced !== '0';
    return resolve({ ...parameters, ForcePathStyle }, context);
  };
}

export const hasContainerRole = (): boolean =>
  ['FULL', 'RELATIVE'].some((kind) => process.env[`AWS_CONTAINER_CREDENTIALS_${kind}_URI`]);

/** Prefers an access key to `AWS_PROFILE`, as the AWS CLI does. */
function chooseCredentials(read: ReadVariable): NonNullable<S3ClientConfig['credentials']> {
  const accessKeyId = read('AWS_ACCESS_KEY_ID');
  const secretAccessKey = read('AWS_SECRET_ACCESS_KEY');
  if (accessKeyId === undefined && secretAccessKey === undefined) {
    // For a container role, the SDK also waits this long before each retry.
    const patience = hasContainerRole() ? {} : { timeout: ROLE_TIMEOUT_MS };
    // The SDK would otherwise read the profiles once per process, and miss a rotated key.
    return defaultProvider({ ignoreCache: true, ...patience, logger });
  }
  if (accessKeyId === undefined || secretAccessKey === undefined)
    throw new LocationError('Set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither.');
  const sessionToken = read('AWS_SESSION_TOKEN');
  return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
}

function chooseRegion(read: ReadVariable): NonNullable<S3ClientConfig['region']> {
  const region = read('AWS_REGION') ?? read('AWS_DEFAULT_REGION');
  if (region === undefined) {
    // Most other stores have no regions, and the SDK would ask the metadata service for one.
    const fromProfile = { environmentVariableSelector: () => undefined, default: 'us-east-1' };
    return loadConfig(
      { ...NODE_REGION_CONFIG_OPTIONS, ...fromProfile },
      NODE_REGION_CONFIG_FILE_OPTIONS,
    );
  }
  if (/^[\w-]+$/.test(region)) return region;
  throw new LocationError('AWS_REGION must be the name of a region, such as us-east-1.');
}

function readEndpoint(read: ReadVariable): string | undefined {
  const text = read('AWS_ENDPOINT_URL_S3') ?? read('AWS_ENDPOINT_URL');
  if (text === undefined || (/^https?:\/\/[^@]+$/i.test(text) && URL.canParse(text))) return text;
  throw new LocationError(
    'AWS_ENDPOINT_URL must start with https:// or http://, and cannot contain credentials.',
  );
}
