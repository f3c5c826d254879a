/** How the leader's requests to the alert webhook have ended. */
export class WebhookStatus {
  /** The log time of the first failure since the last success, and the cause of the latest. */
  failure: { readonly since: number; readonly error: string } | undefined;

  /** Records the outcome of a request. Without `error`, it has succeeded. */
  record(error: string | undefined, now: number): void {
    this.failure = error === undefined ? undefined : { since: this.failure?.since ?? now, error };
  }
}
