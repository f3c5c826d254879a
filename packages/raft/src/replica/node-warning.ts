/** Prints a process warning, for a problem that the application might otherwise never see. */
export function warn(message: string, detail = ''): void {
  process.emitWarning(message, { type: 'RaftWarning', ...(detail !== '' && { detail }) });
}
