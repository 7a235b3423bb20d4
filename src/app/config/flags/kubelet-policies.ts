/** Builds the kubelet's eviction, image garbage collection, shutdown and log rotation policies from the flags. */
import { parseQuantity, quantityValue, tryParseQuantity } from "#api/index.ts";
import {
  defaultHardThresholds,
  type EvictionPolicy,
  type ImageGcPolicy,
  parseGracePeriods,
  parseMinimumReclaims,
  parseReservedResources,
  parseThresholds,
  type ReservedResources,
  ThresholdError,
  thresholdsOf,
} from "#node/kubelet/eviction/index.ts";
import type { ShutdownPeriod } from "#node/kubelet/index.ts";
import { ConfigError } from "../config-error.ts";
import type { FlagValues } from "./flags.ts";
import { shutdownPeriods } from "./pod-flags.ts";

export interface KubeletPolicies {
  readonly systemReserved: ReservedResources;
  readonly kubeReserved: ReservedResources;
  readonly eviction: EvictionPolicy;
  readonly imageGarbageCollection: ImageGcPolicy;
  /** Undefined selects the kubelet's default. */
  readonly podPidsLimit: number | undefined;
  readonly restartDelayMsMax: number;
  readonly manifestDirectory: string | undefined;
  readonly shutdownPeriods: readonly ShutdownPeriod[];
}

export interface ContainerLogLimits {
  readonly logSizeMax: number;
  readonly logFilesMax: number;
}

export function kubeletPolicies(values: FlagValues): KubeletPolicies {
  const { imageHighThreshold, imageLowThreshold, podMaxPids } = values;
  if (imageLowThreshold >= (imageHighThreshold ?? 85)) {
    throw new ConfigError("--image-gc-low-threshold must be below --image-gc-high-threshold");
  }
  if (values.imageAgeMaxMs > 0 && values.imageAgeMaxMs <= values.imageAgeMinMs) {
    throw new ConfigError("--image-maximum-gc-age must be above --minimum-image-ttl-duration");
  }
  return {
    systemReserved: named("--system-reserved", () => parseReservedResources(values.systemReserved)),
    kubeReserved: named("--kube-reserved", () => parseReservedResources(values.kubeReserved)),
    eviction: {
      thresholds: evictionThresholds(values),
      transitionPeriodMs: values.pressureTransitionPeriodMs,
      podGraceSecondsMax: values.evictionPodGraceSecondsMax,
    },
    imageGarbageCollection: {
      highThresholdPercent: imageHighThreshold,
      lowThresholdPercent: imageLowThreshold,
      minimumAgeMs: values.imageAgeMinMs,
      maximumAgeMs: values.imageAgeMaxMs,
    },
    podPidsLimit: podMaxPids > 0 ? podMaxPids : undefined,
    restartDelayMsMax: values.restartDelayMsMax,
    manifestDirectory: values.manifestDirectory,
    shutdownPeriods: shutdownPeriods(values),
  };
}

function evictionThresholds(values: FlagValues): EvictionPolicy["thresholds"] {
  const { evictionHard: hard, evictionSoft, evictionSoftGracePeriod, evictionMinimumReclaim } = values;
  return named("--eviction-soft-grace-period", () =>
    thresholdsOf({
      hard: hard.length === 0 ? defaultHardThresholds : named("--eviction-hard", () => parseThresholds(hard)),
      soft: named("--eviction-soft", () => parseThresholds(evictionSoft)),
      softGracePeriodMs: parseGracePeriods(evictionSoftGracePeriod),
      minimumReclaim: named("--eviction-minimum-reclaim", () => parseMinimumReclaims(evictionMinimumReclaim)),
    }),
  );
}

/** Prefixes errors from the kubelet's parsers with the flag name. */
function named<T>(flag: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof ThresholdError)) throw error;
    throw new ConfigError(`${flag}: ${error.message}`, { cause: error });
  }
}

const logSizeMin = 4096;

export function containerLogLimits({
  containerLogMaxSize: text,
  containerLogMaxFiles,
}: FlagValues): ContainerLogLimits {
  const logSizeMax = tryParseQuantity(text) === undefined ? 0 : Number(quantityValue(parseQuantity(text)));
  if (logSizeMax >= logSizeMin) return { logSizeMax, logFilesMax: containerLogMaxFiles };
  throw new ConfigError(`--container-log-max-size ${JSON.stringify(text)}: must be at least 4Ki, such as 10Mi`);
}
