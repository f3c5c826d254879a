// Keeps later requests from overtaking the calls that wait to share a request.

interface Holder {
  /** Functions that each send the waiting calls of one batcher, oldest first. */
  heldBack: Set<() => void> | undefined;
}

/** Makes the next `sendHeldBack` call `send`, which must start its requests synchronously. */
export function holdBack(holder: Holder, send: () => void): void {
  (holder.heldBack ??= new Set()).add(send);
}

export function sendHeldBack(holder: Holder): void {
  const { heldBack } = holder;
  if (heldBack === undefined) return;
  holder.heldBack = undefined;
  for (const send of heldBack) send();
}
