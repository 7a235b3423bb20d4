/**
 * Returns a function that starts `work`. If `work` is already running, it runs once more afterward. `work` must not
 * reject.
 */
export function coalesceRuns(work: () => Promise<void>): () => void {
  let isRunning = false;
  let isRequested = false;
  const run = async (): Promise<void> => {
    isRunning = true;
    while (isRequested) {
      isRequested = false;
      await work();
    }
    isRunning = false;
  };
  return () => {
    isRequested = true;
    if (!isRunning) void run();
  };
}
