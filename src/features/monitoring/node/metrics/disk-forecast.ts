/** Predicts when a disk will be full. Only steady growth counts, so a download or a restore raises no alarm. */

/** The hours of history that `dailyGrowthBytes` reads. */
export const forecastHours = 73;

/** A warning begins below the first number of days, and ends above the second. */
export const warningDays = { begin: 4, end: 6 } as const;

const recentHours = 8;

/**
 * Returns the steady growth per day, or 0 if there is none.
 *
 * @param usedBytes the usage now, an hour ago, two hours ago and so on; undefined where it is unknown
 */
export function dailyGrowthBytes(usedBytes: readonly (number | undefined)[]): number {
  const growthOver = (hours: number, hoursAgo = 0) =>
    (usedBytes[hoursAgo] ?? NaN) - (usedBytes[hoursAgo + hours] ?? NaN) || 0;
  // Nightly growth, such as from backups, is steady if it happened on each of the last three days.
  const daily = Math.min(growthOver(24), growthOver(24, 24), growthOver(24, 48));
  // Faster growth is steady if six of the last eight hours had it, and nobody has freed the space since.
  const hours = Array.from({ length: recentHours }, (_, hoursAgo) => growthOver(1, hoursAgo)).sort((a, b) => a - b);
  const hourly = Math.min(hours[2]!, growthOver(recentHours) / recentHours);
  const isCleanedUpDaily = usedBytes[24] !== undefined && growthOver(24) < growthOver(recentHours) / 2;
  return Math.max(0, daily, isCleanedUpDaily ? 0 : 24 * hourly);
}
