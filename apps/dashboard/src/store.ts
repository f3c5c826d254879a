import { useEffect, useRef, useState } from 'preact/hooks';

/** A value that lives outside of components, which show it by `useStore`. */
export class Store<Value> {
  readonly #listeners = new Set<() => void>();
  #value: Value;

  constructor(value: Value) {
    this.#value = value;
  }

  get value(): Value {
    return this.#value;
  }

  set(value: Value): void {
    this.#value = value;
    for (const listener of this.#listeners) listener();
  }

  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}

export function useStore<Value>(store: Store<Value>): Value {
  const [, show] = useState(store.value);
  useEffect(() => {
    show(store.value);
    return store.watch(() => show(store.value));
  }, [store]);
  return store.value;
}

/** Runs `work` while the component is shown; anew when `inputs` change. */
export function useWork(work: (signal: AbortSignal) => Promise<void>, inputs: unknown[]): void {
  useEffect(() => {
    const ending = new AbortController();
    work(ending.signal).catch((error: unknown) => {
      if (!ending.signal.aborted) reportError(error);
    });
    return () => ending.abort();
  }, inputs);
}

/** A signal that is aborted when the component goes. */
export function useLifetime(): AbortSignal {
  const { current: lifetime } = useRef(new AbortController());
  useEffect(() => () => lifetime.abort(), []);
  return lifetime.signal;
}
