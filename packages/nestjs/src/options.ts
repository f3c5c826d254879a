import { type ConfigurableModuleAsyncOptions, ConfigurableModuleBuilder } from '@nestjs/common';
import type { ConnectOptions, Middleware, RrmqClient } from '@rrmq/client';

/** The injection token of the module's options. Tests override it to connect to an embedded queue. */
export const RRMQ_OPTIONS = 'rrmq:options';

export interface RrmqOptions extends ConnectOptions {
  /** One node URL, an array of URLs, or a comma-separated string. */
  readonly urls: string | readonly string[];
  /**
   * Whether to create missing topics at startup, which then fails if the cluster is unreachable. An existing topic is never
   * changed, but causes the warning `RRMQ_SETTINGS_DIFFER` if it differs from its definition. Default: `true`.
   */
  readonly ensureTopics?: boolean | undefined;
  /** Whether to run the processors. Turn this off in a process that only publishes. Default: `true`. */
  readonly consume?: boolean | undefined;
  /** Functions that run around the jobs of every processor, outside the processor's own middleware. */
  readonly middleware?: readonly Middleware[] | undefined;
  /** How long a shutdown waits for running handlers before it releases their jobs, in milliseconds. Default: 25,000. */
  readonly shutdownTimeoutMs?: number | undefined;
  /** Starts an outbox relay once the topics exist. The module stops the relay at shutdown. */
  readonly relay?: ((client: RrmqClient) => Promise<{ stop(): Promise<void> }>) | undefined;
}

export type RrmqAsyncOptions = ConfigurableModuleAsyncOptions<RrmqOptions, 'createRrmqOptions'>;

/** Provides the options, and implements `useFactory`, `useClass` and `useExisting`. */
export const { ConfigurableModuleClass } = new ConfigurableModuleBuilder<RrmqOptions>({
  optionsInjectionToken: RRMQ_OPTIONS,
})
  .setClassMethodName('forRoot')
  .setFactoryMethodName('createRrmqOptions')
  .build();
