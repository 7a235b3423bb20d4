/**
 * Polls `probe` until its result is neither false nor undefined, and returns it. Errors of `probe` count as not yet.
 * Rejects with `what` and the last error after the time limit.
 */
export async function eventually<T>(
  what: string,
  probe: () => Promise<T | undefined | false>,
  timeoutMs = 60_000,
  pollMs = 20,
): Promise<T> {
  const endMs = performance.now() + timeoutMs;
  let last: unknown;
  while (performance.now() < endMs) {
    try {
      const value = await probe();
      if (value !== undefined && value !== false) return value;
    } catch (error) {
      last = error;
    }
    await Bun.sleep(pollMs);
  }
  throw new Error(`not within ${timeoutMs} ms: ${what}`, { cause: last });
}

/** Resolves when `condition` is true, for conditions that take milliseconds. */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  await eventually(condition.toString(), async () => condition(), 20_000, 1);
}
