/** A failed assertion: a bug in this program, never bad input. */
export class FalseClaim extends Error {
  override readonly name = 'FalseClaim';
}

/** Crashes when a claim is false: going on with a wrong state could acknowledge what is not so. */
export function assert(claim: boolean, message: string): asserts claim {
  if (!claim) throw new FalseClaim(message);
}

/** This node's disk lacks entries that it had acknowledged as durable: it is an older copy, or lost its end. */
export class WentBack extends Error {
  override readonly name = 'WentBack';
}
