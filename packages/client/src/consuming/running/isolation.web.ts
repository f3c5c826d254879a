/** The web build isolates no jobs. It cannot tell which handler waits for another job, so isolation could deadlock. */
export const isolation = {
  join(): void {},
  leave(): void {},
  applies: (): boolean => false,
};
