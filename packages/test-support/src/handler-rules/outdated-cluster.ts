import type { Exchange } from '../test-proxy.ts';

/** The workers of the scenarios print only the reports that contain this text. */
export const OUTDATED_DETAIL = 'This request needs a higher cluster version.';

const MEMBER_OUTDATED = JSON.stringify({
  type: 'urn:rrmq:problem:member-outdated',
  code: 'member-outdated',
  status: 409,
  title: 'Cluster version is too old',
  detail: OUTDATED_DETAIL,
  outcome: 'none',
  retryable: false,
});

/** Makes a proxy refuse some requests like a cluster that is held at a version without their feature. */
export class OutdatedCluster {
  /** A regular expression for a request's path, a space and its body. */
  lacks: string | null = null;

  appliesTo({ path, body }: Exchange): boolean {
    return this.lacks !== null && new RegExp(this.lacks).test(`${path} ${body.toString()}`);
  }

  async intercept({ response }: Exchange): Promise<void> {
    response.writeHead(409, { 'Content-Type': 'application/problem+json' }).end(MEMBER_OUTDATED);
  }
}
