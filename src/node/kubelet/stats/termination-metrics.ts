/** How many containers have ended, by exit code and reason. */
import type { PodStatus } from "#api/types/core.v1.ts";
import { formatLabels, Registry } from "#lib/metrics/index.ts";

const types = {
  initContainerStatuses: "init_container",
  containerStatuses: "container",
  ephemeralContainerStatuses: "ephemeral_container",
} as const;

export class TerminationCounts {
  readonly #registry = new Registry();
  readonly #counts = this.#registry.counter("kubelet_terminated_containers_total", "Containers that have ended");

  /** Returns the function that gets each later status of one pod. The ends in `first` are those of an earlier kubelet. */
  follow(first: PodStatus = {}): (status: PodStatus) => void {
    /**
     * `known` maps a name to the ids of the last two ends. After a back-off, a status shows the end before the last one
     * again.
     */
    const known = new Map<string, readonly (string | undefined)[]>();
    const newEnds = (status: PodStatus) =>
      endsOf(status).filter(({ name, containerID }) => {
        const ids = known.get(name) ?? [];
        if (ids.includes(containerID)) return false;
        known.set(name, [...ids.slice(-1), containerID]);
        return true;
      });
    newEnds(first);
    return (status) => {
      for (const { type, exitCode, reason = "" } of newEnds(status)) {
        this.#counts.add(1, formatLabels({ container_type: type, exit_code: String(exitCode), reason }));
      }
    };
  }

  format(): string {
    return this.#registry.format();
  }
}

/**
 * The older end of a container comes first. A container that waits for its restart shows its end only in `lastState`.
 */
function endsOf(status: PodStatus) {
  return Object.entries(types).flatMap(([field, type]) =>
    (status[field as keyof typeof types] ?? []).flatMap(({ name, state, lastState }) =>
      [lastState?.terminated, state?.terminated].flatMap((end) => (end ? [{ ...end, name, type }] : [])),
    ),
  );
}
