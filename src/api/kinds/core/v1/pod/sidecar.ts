import type { Container } from "#api/types/core.v1.ts";

/** A sidecar is an init container that keeps running beside the containers (`restartPolicy: Always`). */
export function isSidecar(container: Container | undefined): boolean {
  return container?.restartPolicy === "Always";
}
