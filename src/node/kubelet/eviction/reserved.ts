/** Parses `--system-reserved` and `--kube-reserved`. */
import { tryParseQuantity } from "#api/index.ts";
import { ThresholdError } from "./thresholds.ts";

/** Quantities by resource name. */
export type ReservedResources = Readonly<Record<string, string>>;

export interface Reservations {
  readonly systemReserved?: ReservedResources;
  readonly kubeReserved?: ReservedResources;
}

const resources = ["cpu", "memory", "ephemeral-storage", "pid"];

/** Parses strings such as `memory=1Gi`. */
export function parseReservedResources(texts: readonly string[]): ReservedResources {
  const pairs = texts.map((text) => {
    const [name = "", amount = ""] = text.split(/=(.*)/).map((each) => each.trim());
    if (!resources.includes(name))
      throw new ThresholdError(
        `${JSON.stringify(text)} names no resource that can be reserved: ${resources.join(", ")}`,
      );
    const quantity = tryParseQuantity(amount);
    if (!quantity || quantity.nanos < 0n)
      throw new ThresholdError(`${JSON.stringify(text)} is not of the form memory=1Gi`);
    return [name, amount] as const;
  });
  return Object.fromEntries(pairs);
}
