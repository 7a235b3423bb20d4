/** Default eviction and image garbage collection policies. */
import type { EvictionPolicy } from "./eviction-manager.ts";
import { defaultHardThresholds, thresholdsOf } from "./thresholds.ts";
import type { ImageGcPolicy } from "./unused-images.ts";

const minuteMs = 60_000;
const none = new Map<never, never>();

export const defaultEvictionPolicy: EvictionPolicy = {
  thresholds: thresholdsOf({ hard: defaultHardThresholds, soft: none, softGracePeriodMs: none, minimumReclaim: none }),
  transitionPeriodMs: 5 * minuteMs,
  podGraceSecondsMax: 0,
};

export const defaultImageGcPolicy: ImageGcPolicy = {
  highThresholdPercent: undefined,
  lowThresholdPercent: 80,
  minimumAgeMs: 2 * minuteMs,
};
