/**
 * Returns a copy of an object with some fields changed. A spread is several times slower if it adds a field or sees
 * objects of many shapes, and both are usual for the rows of flows.
 */
export const patch = <Value extends object>(base: Value, changes: NoInfer<Partial<Value>>): Value =>
  Object.assign({}, base, changes);
