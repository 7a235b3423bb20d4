/** `/metrics/probes`: how often the probes of each container succeeded and failed. */
import type { Pod } from "#api/types/core.v1.ts";
import type { ProbeKind } from "../probes/probe-state.ts";
import { formatMetricFamily, formatLabels } from "#lib/metrics/index.ts";

export interface ProbeRun {
  readonly podUid: string;
  readonly container: string;
  readonly kind: ProbeKind;
  readonly ok: boolean;
}

const types: Readonly<Record<ProbeKind, string>> = {
  liveness: "Liveness",
  readiness: "Readiness",
  startup: "Startup",
};

export class ProbeCounts {
  /** Keyed by pod UID, then by the remaining labels. */
  readonly #counts = new Map<string, Map<string, number>>();

  add({ podUid, container, kind, ok }: ProbeRun): void {
    const ofPod = this.#counts.get(podUid) ?? new Map<string, number>();
    this.#counts.set(podUid, ofPod);
    const result = ok ? "successful" : "failed";
    const labels = formatLabels({ container, probe_type: types[kind], result });
    ofPod.set(labels, (ofPod.get(labels) ?? 0) + 1);
  }

  /** Formats the counts of `pods`, and drops the counts of all other pods. */
  format(pods: Iterable<Pod>): string {
    const byUid = new Map([...pods].map((pod) => [pod.metadata.uid, pod]));
    const values = [...this.#counts].flatMap(([uid, ofPod]) => {
      const { name = "", namespace = "" } = byUid.get(uid)?.metadata ?? {};
      if (!byUid.has(uid)) this.#counts.delete(uid);
      const labels = formatLabels({ namespace, pod: name, pod_uid: uid });
      return name === "" ? [] : [...ofPod].map(([own, value]) => ({ labels: `${own},${labels}`, value }));
    });
    return formatMetricFamily({ name: "prober_probe_total", type: "counter", help: "Probes by result" }, values);
  }
}
