/**
 * The time of a change that the recorder did not see when it happened, for example because the agent was stopped. The
 * newest time in the metadata of the object is the best estimate.
 */

interface ObjectWithTimes {
  readonly metadata?: {
    readonly creationTimestamp?: string;
    readonly managedFields?: readonly { readonly time?: string }[];
  };
}

const decoder = new TextDecoder();

/** Returns a time between `fromMs` and `toMs`. Deletions, and values that hold no time, get `fromMs`. */
export function estimateTimeOfChange(
  value: Uint8Array | undefined,
  { fromMs, toMs }: { readonly fromMs: number; readonly toMs: number },
): number {
  if (value === undefined) return fromMs;
  let metadata: ObjectWithTimes["metadata"];
  try {
    ({ metadata } = JSON.parse(decoder.decode(value)) as ObjectWithTimes);
  } catch {
    return fromMs;
  }
  const times = [metadata?.creationTimestamp, ...(metadata?.managedFields ?? []).map(({ time }) => time)];
  const latest = Math.max(...times.map((time) => (time ? Date.parse(time) : 0)));
  return Math.min(Math.max(latest, fromMs), toMs);
}
