/**
 * Objects that configure the API server itself. The response is delayed until this server's watch cache has the write,
 * so that the client's next request is served with the new configuration.
 */
import type { LifecycleRules } from "./rules.ts";

/** The resources of `admissionregistration.k8s.io`. */
export const admissionConfigurations: readonly string[] = [
  "mutatingwebhookconfigurations",
  "validatingwebhookconfigurations",
  "mutatingadmissionpolicies",
  "mutatingadmissionpolicybindings",
  "validatingadmissionpolicies",
  "validatingadmissionpolicybindings",
];

const configurations: Readonly<Record<string, readonly string[]>> = {
  "admissionregistration.k8s.io": admissionConfigurations,
  "apiregistration.k8s.io": ["apiservices"],
};

/** `seen` resolves when the watch cache has reached the revision. */
export function configurationLifecycles(seen: (revision: number) => Promise<void>): readonly LifecycleRules[] {
  const onWritten = waitForCacheRevision(seen);
  return Object.entries(configurations).flatMap(([group, plurals]) =>
    plurals.map((plural) => ({ group, plural, onWritten })),
  );
}

/** The object is already written, so a timeout of the watch cache must not become an error. */
export const waitForCacheRevision =
  (seen: (revision: number) => Promise<void>) =>
  (revision: number): Promise<void> =>
    seen(revision).catch(() => {});
