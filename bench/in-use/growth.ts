/** Compares the growth of a series with its budget. Pure. */

export interface GrowthSample {
  readonly hours: number;
  readonly megabytes: number;
}

/** Either a size that must suffice until the oldest data expires, or the slope that still counts as level. */
export type GrowthBudget =
  { readonly megabytes: number; readonly retentionDays: number } | { readonly megabytesPerHour: number };

/** Fits a least-squares line to the second half of the samples, because caches fill during the first. */
export function evaluateGrowth(samples: readonly GrowthSample[], budget: GrowthBudget) {
  const half = samples.slice(Math.floor(samples.length / 2));
  const mean = (of: (sample: GrowthSample) => number) => half.reduce((sum, each) => sum + of(each), 0) / half.length;
  const last = half.at(-1)!;
  const meanHours = mean(({ hours }) => hours);
  const megabytesPerHour =
    mean(({ hours, megabytes }) => (hours - meanHours) * (megabytes - last.megabytes)) /
    mean(({ hours }) => (hours - meanHours) ** 2);
  const hasSize = "megabytes" in budget;
  const allowedPerHour = hasSize
    ? (budget.megabytes - last.megabytes) / Math.max(1, budget.retentionDays * 24 - last.hours)
    : budget.megabytesPerHour;
  return {
    megabytes: last.megabytes,
    peakMegabytes: Math.max(...samples.map(({ megabytes }) => megabytes)),
    megabytesPerHour,
    allowedPerHour,
    budget: hasSize ? `${budget.megabytes} MB for ${budget.retentionDays} days` : "levels off",
    result: megabytesPerHour <= allowedPerHour ? "met" : "missed",
  };
}
