// An application for hosted.test.ts. Each job becomes a CQRS command, whose event is written to a ledger file.
import { type FileHandle, open } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { Controller, Inject, Injectable, Logger, Module, Param, Post } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { CommandBus, CommandHandler, CqrsModule, EventBus, EventsHandler } from '@nestjs/cqrs';
import type { NestExpressApplication } from '@nestjs/platform-express';
import type { Delivery, Topic } from '@rrmq/client';
import { InjectTopic, Processor, RrmqModule } from '@rrmq/nestjs';

const [urls = '', ledgerFile = ''] = process.argv.slice(2);

@Injectable()
class Ledger {
  file!: FileHandle;

  async onApplicationBootstrap(): Promise<void> {
    // This slow hook exposes a worker that starts too early.
    await delay(300);
    this.file = await open(ledgerFile, 'a');
  }

  async onModuleDestroy(): Promise<void> {
    await this.file.close();
  }
}

class PlaceOrder {
  order = '';
}

class OrderPlaced {
  order = '';
  written: Promise<unknown> | undefined;
}

@CommandHandler(PlaceOrder)
class PlaceOrderHandler {
  @Inject(EventBus) readonly events!: EventBus;

  async execute({ order }: PlaceOrder): Promise<void> {
    await delay(20);
    const event = Object.assign(new OrderPlaced(), { order });
    // The bus silently drops an event whose handler is not registered yet.
    this.events.publish(event);
    await event.written;
  }
}

@EventsHandler(OrderPlaced)
class OrderPlacedHandler {
  @Inject(Ledger) readonly ledger!: Ledger;

  handle(event: OrderPlaced): void {
    event.written = this.ledger.file.write(`${event.order}\n`);
  }
}

@Processor('orders', { concurrency: 10 })
class OrderProcessor {
  @Inject(CommandBus) readonly commands!: CommandBus;

  async process(job: Delivery<string>): Promise<void> {
    await this.commands.execute(Object.assign(new PlaceOrder(), { order: job.body }));
  }
}

@Controller()
class OrderController {
  @InjectTopic('orders') readonly orders!: Topic;

  @Post(':order')
  async create(@Param('order') order: string): Promise<unknown> {
    return this.orders.publish(order);
  }
}

@Module({
  imports: [
    RrmqModule.forRoot({ urls }),
    RrmqModule.registerTopics('orders'),
    CqrsModule.forRoot(),
  ],
  controllers: [OrderController],
  providers: [Ledger, PlaceOrderHandler, OrderPlacedHandler, OrderProcessor],
})
class AppModule {}

Logger.overrideLogger(['error']);
const app = await NestFactory.create<NestExpressApplication>(AppModule);
app.enableShutdownHooks();
await app.listen(0, '127.0.0.1');
process.stdout.write(await app.getUrl());
