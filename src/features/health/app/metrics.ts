/** Exports node and store problems as metrics, using the same rules as `agent status`. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { ProblemCatalog } from "#api/problems/index.ts";
import type { NodeStore } from "#app/server/index.ts";
import { readMembersWithDowntime } from "#cluster/upgrade/index.ts";
import { raceTimeout, type World } from "#lib/base/index.ts";
import { formatLabels, Registry } from "#lib/metrics/index.ts";

/** Without a quorum, a response may never come, and the other metrics must not wait for it. */
const answerMsMax = 1_000;

export async function problemMetrics(
  catalog: ProblemCatalog,
  { clock, log }: World,
  { client, store }: { readonly client: Client; readonly store: NodeStore },
): Promise<string> {
  const inTime = <T>(answer: Promise<T>) => {
    const result = answer.catch(
      (error: unknown) =>
        void log.debug("failed to read the cluster state, so the problem metrics may be incomplete", { error }),
    );
    return raceTimeout(clock, answerMsMax, { result, late: undefined });
  };
  const [nodes, members = []] = await Promise.all([
    inTime(client.list(resourceReferences.nodes, { resourceVersion: "0", isShared: true })),
    inTime(readMembersWithDowntime(store.storage, store.member)),
  ]);
  const registry = new Registry();
  const gauge = registry.gauge("kubun_node_problem", "1 for each node or store problem that agent status reports");
  const problems = catalog.find({ nodes: nodes?.items ?? [], members }, { nowMs: clock.now() });
  for (const { code, severity, object, parameters } of problems) {
    const node = object.kind === "Node" ? object.name : "";
    gauge.set(1, formatLabels({ node, code, severity, component: String(parameters["component"] ?? "") }));
  }
  return registry.format();
}
