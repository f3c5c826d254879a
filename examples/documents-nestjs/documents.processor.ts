import { Inject } from '@nestjs/common';
import { type JobOf, Processor } from '@rrmq/nestjs';
import { type Outcome, documents, processDocument } from '../documents/pipeline.ts';
import { Database } from './database.ts';

// The default policy retries `save` for about five minutes while the database is down.
@Processor(documents, { concurrency: 10, stepPolicy: { maxFailures: 10 } })
export class DocumentsProcessor {
  constructor(@Inject(Database) private readonly db: Database) {}

  async process(job: JobOf<typeof documents>): Promise<Outcome> {
    const outcome = await processDocument(job);
    const summary = outcome.status === 'approved' ? outcome.summary : null;
    await job.step('save', async () => {
      await this.db
        .updateTable('documents')
        .set({ status: outcome.status, summary })
        .where('id', '=', job.dedupId ?? '')
        .execute();
    });
    return outcome;
  }
}
