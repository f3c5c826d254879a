import { type DynamicModule, Module, type Type } from '@nestjs/common';
import { DiscoveryModule, DiscoveryService, ModulesContainer } from '@nestjs/core';
import { RrmqConsumers } from './consumers.ts';
import { RRMQ_CLIENT, type TopicReference, checkTopic, getTopicToken } from './decorators.ts';
import { RrmqLifecycle } from './lifecycle.ts';
import {
  ConfigurableModuleClass,
  RRMQ_OPTIONS,
  type RrmqAsyncOptions,
  type RrmqOptions,
} from './options.ts';

export class RrmqModule {
  /** Connects to the application's only cluster. Import this once, in the application's root module. */
  static forRoot(options: RrmqOptions): DynamicModule {
    return createRoot(ConfigurableModuleClass.forRoot(options));
  }

  /**
   * Connects like `forRoot`, with options that come from other providers. Pass `useFactory`, or pass `useClass` or
   * `useExisting` with a provider that has a `createRrmqOptions` method.
   */
  static forRootAsync(options: RrmqAsyncOptions): DynamicModule {
    return createRoot(ConfigurableModuleClass.forRootAsync(options));
  }

  /** Makes topics available to `@InjectTopic` in the importing module, and creates the missing ones at startup. */
  static registerTopics(...topics: readonly TopicReference[]): DynamicModule {
    for (const topic of topics) checkTopic(topic);
    const providers = topics.map((topic) => ({
      provide: getTopicToken(topic),
      inject: [RrmqLifecycle],
      async useFactory(lifecycle: RrmqLifecycle) {
        await lifecycle.register(topic);
        return lifecycle.client.topic(topic);
      },
    }));
    return { module: RrmqModule, providers, exports: providers };
  }
}

/** Its hooks run before all others at startup, and after all others at shutdown. */
@Module({})
class RrmqClientModule {}

/** Its hooks run after all others at startup, and before all others at shutdown. */
@Module({})
class RrmqWorkersModule {}

/**
 * Gives lifecycle hooks a fixed place among those of the application. Nest starts modules by descending distance from the
 * root module and stops them in reverse. It has no hook for "every module has started", so we set the distance.
 */
function placeHooks(
  module: Type,
  distance: number,
  createHooks: (lifecycle: RrmqLifecycle) => object,
): DynamicModule {
  const useFactory = (lifecycle: RrmqLifecycle, modules: ModulesContainer): object => {
    for (const each of modules.values()) if (each.metatype === module) each.distance = distance;
    return createHooks(lifecycle);
  };
  return {
    module,
    providers: [{ provide: 'rrmq:hooks', inject: [RrmqLifecycle, ModulesContainer], useFactory }],
  };
}

function createRoot({ imports = [], providers = [] }: DynamicModule): DynamicModule {
  return {
    module: RrmqModule,
    global: true,
    imports: [
      ...imports,
      DiscoveryModule,
      placeHooks(RrmqClientModule, Infinity, (lifecycle) => ({
        onModuleInit: () => lifecycle.prepare(),
        onApplicationShutdown: () => lifecycle.client.close(),
      })),
      placeHooks(RrmqWorkersModule, -Infinity, (lifecycle) => ({
        onApplicationBootstrap: () => lifecycle.start(),
        onModuleDestroy: () => lifecycle.stop(),
      })),
    ],
    providers: [
      ...providers,
      {
        provide: RrmqLifecycle,
        inject: [RRMQ_OPTIONS, DiscoveryService],
        useFactory: (options: RrmqOptions, discovery: DiscoveryService) =>
          new RrmqLifecycle(options, discovery),
      },
      {
        provide: RRMQ_CLIENT,
        inject: [RrmqLifecycle],
        useFactory: ({ client }: RrmqLifecycle) => client,
      },
      {
        provide: RrmqConsumers,
        inject: [RrmqLifecycle],
        useFactory: (lifecycle: RrmqLifecycle) =>
          new RrmqConsumers((topic) => lifecycle.findConsumers(topic)),
      },
    ],
    exports: [RrmqLifecycle, RRMQ_CLIENT, RrmqConsumers],
  };
}
