import type { Clock } from "../world.ts";

export function sleep(clock: Pick<Clock, "after">, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.after(ms, resolve));
}

/** Returns `result`, or `late` if it does not settle within `ms`. */
export async function raceTimeout<T, Late>(
  clock: Pick<Clock, "after">,
  ms: number,
  { result, late }: { readonly result: Promise<T>; readonly late: Late },
): Promise<T | Late> {
  const end = Promise.withResolvers<Late>();
  const cancel = clock.after(ms, () => end.resolve(late));
  try {
    return await Promise.race([result, end.promise]);
  } finally {
    cancel();
  }
}

/** Rejects with the abort reason if `signal` aborts before `result` settles. Does not cancel the underlying work. */
export async function untilAborted<T>(result: Promise<T>, signal: AbortSignal): Promise<T> {
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  const onAbort = (): void => reject(signal.reason);
  if (signal.aborted) onAbort();
  else signal.addEventListener("abort", onAbort);
  try {
    return await Promise.race([result, aborted]);
  } finally {
    signal.removeEventListener("abort", onAbort);
  }
}
