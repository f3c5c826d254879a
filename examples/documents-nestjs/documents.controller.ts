import { randomUUID } from 'node:crypto';
import {
  Body,
  Controller,
  HttpCode,
  Inject,
  type MessageEvent,
  Param,
  Post,
  Sse,
} from '@nestjs/common';
import { InjectTopic, type TopicOf } from '@rrmq/nestjs';
import { enqueue } from '@rrmq/outbox';
import {
  type Observable,
  defer,
  finalize,
  fromEvent,
  interval,
  map,
  mergeWith,
  retry,
  takeUntil,
} from 'rxjs';
import { approvalSchema, documents, uploadSchema } from '../documents/pipeline.ts';
import { Database } from './database.ts';

/** By default, nginx closes a response that has been quiet for 60 seconds. */
const KEEP_ALIVE_MS = 15_000;

@Controller('documents')
export class DocumentsController {
  constructor(
    @Inject(Database) private readonly db: Database,
    @InjectTopic(documents) private readonly topic: TopicOf<typeof documents>,
  ) {}

  /** Commits the row and its job together, even while the cluster is unavailable. */
  @Post()
  async upload(@Body() body: unknown): Promise<{ id: string }> {
    const { customer, text } = uploadSchema.parse(body);
    const id = randomUUID();
    await this.db.transaction().execute(async (tx) => {
      await tx.insertInto('documents').values({ id, customer, status: 'uploaded' }).execute();
      await enqueue(tx, documents, { customer, text }, { key: customer, dedupId: id });
    });
    return { id };
  }

  @Post(':id/approval')
  @HttpCode(204)
  async approve(@Param('id') id: string, @Body() body: unknown): Promise<void> {
    await this.topic.signal({ dedupId: id }, 'approved', approvalSchema.parse(body));
  }

  /** Streams the job's changes. The watch is retried because the job exists only after the relay has published it. */
  @Sse(':id/events')
  watch(@Param('id') id: string): Observable<MessageEvent> {
    const viewer = new AbortController();
    const ticks = interval(KEEP_ALIVE_MS).pipe(takeUntil(fromEvent(viewer.signal, 'abort')));
    return defer(() => this.topic.watch({ dedupId: id }, { signal: viewer.signal }))
      .pipe(retry({ count: 20, delay: 250 }))
      .pipe(map((data) => ({ data })))
      .pipe(finalize(() => viewer.abort()))
      .pipe(mergeWith(ticks.pipe(map(() => ({ comment: 'keep-alive' })))));
  }
}
