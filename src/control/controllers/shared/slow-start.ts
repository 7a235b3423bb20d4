/**
 * Calls `action` for each item in batches of 1, 2, 4, …, and stops after the first batch with an error. If a quota or
 * webhook rejects the first item, the rest are not attempted. Returns the first error and its item.
 */
export async function slowStartBatch<T>(
  items: readonly T[],
  action: (item: T) => Promise<void>,
): Promise<{ readonly error: unknown; readonly item: T } | undefined> {
  for (let done = 0, size = 1; done < items.length; done += size, size *= 2) {
    const batch = items.slice(done, done + size);
    const results = await Promise.allSettled(batch.map(action));
    const index = results.findIndex((each) => each.status === "rejected");
    if (index >= 0) return { error: (results[index] as PromiseRejectedResult).reason, item: batch[index]! };
  }
  return undefined;
}
