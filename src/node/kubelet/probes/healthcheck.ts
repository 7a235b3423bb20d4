/**
 * Runs a Docker HEALTHCHECK as a readiness probe. The check is resolved when the container is created, and stored in an
 * annotation, because the image name may later refer to another image.
 */
import type { HealthcheckOptions } from "#api/index.ts";
import type { Container, Probe } from "#api/types/core.v1.ts";
import type { ContainerStatus, ImageStatus } from "#node/runtime/index.ts";

export interface Healthcheck {
  readonly probe: Probe;
  /** A container that has not become healthy within this time counts as unhealthy. */
  readonly startingMsMax: number;
}

const annotation = "kubun.dev/healthcheck";
const dockerDefaults = { intervalSeconds: 30, timeoutSeconds: 30, retries: 3 };

export function healthcheckAnnotations(
  { readinessProbe }: Container,
  options: HealthcheckOptions | undefined,
  image: Pick<ImageStatus, "healthcheck">,
): Readonly<Record<string, string>> {
  const fromImage = options?.fromImage ? image.healthcheck : undefined;
  const seconds = (ms: number) => Math.ceil(ms / 1000);
  const probe: Probe | undefined = fromImage && {
    exec: { command: [...fromImage.command] },
    periodSeconds: options?.intervalSeconds || seconds(fromImage.intervalMs) || dockerDefaults.intervalSeconds,
    timeoutSeconds: options?.timeoutSeconds || seconds(fromImage.timeoutMs) || dockerDefaults.timeoutSeconds,
    failureThreshold: options?.retries || fromImage.retries || dockerDefaults.retries,
  };
  const chosen = probe ?? readinessProbe;
  if (options === undefined || chosen === undefined) return {};
  const startPeriodSeconds = options.startPeriodSeconds ?? seconds(fromImage?.startPeriodMs ?? 0);
  const startingMsMax = 1000 * (startPeriodSeconds + (chosen.periodSeconds ?? 10) * (chosen.failureThreshold ?? 3));
  return { [annotation]: JSON.stringify({ probe: chosen, startingMsMax } satisfies Healthcheck) };
}

export function healthcheckOf({ annotations }: ContainerStatus): Healthcheck | undefined {
  const text = annotations[annotation];
  return text === undefined ? undefined : (JSON.parse(text) as Healthcheck);
}

/**
 * Returns the delay before the next check of a container that has not been healthy yet. With this delay, health is
 * detected within an eighth of the container's age, and checks take up at most half of the time.
 */
export const startupCheckDelayMs = ({ ageMs, tookMs }: { readonly ageMs: number; readonly tookMs: number }): number =>
  Math.max(50, ageMs / 8, tookMs);
