/** `agent plan --scale` shows what the node autoscaler would do now, without changing anything. */
import { keyOf } from "#api/index.ts";
import type { Session } from "#cli/connection/index.ts";
import { type Io, withProgress } from "#cli/index.ts";
import { formatData, formatTable, isDataFormat } from "#cli/output/index.ts";
import { type NodePool, nodePools } from "#features/autoscaler/api/index.ts";
import { ClusterView, planScaling, type ScalingPlan } from "#features/autoscaler/controllers/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";

interface NodeRow {
  readonly pool: string;
  readonly node: string;
  /** Empty for a node that does not exist yet. */
  readonly state: string;
  readonly next: string;
  readonly why: string;
}

export async function planScale(io: Io, { client }: Session, output: string | undefined): Promise<void> {
  const { items: pools } = await client.list(nodePools);
  const view = new ClusterView({ client, world: createSystemWorld({ level: "error" }) });
  await withProgress(io, "reading the cluster state", () => view.informers.synced());
  view.informers.stop();
  const plan = planScaling(await view.input(pools, new Map()));
  const nodes = pools.flatMap((pool) => rowsOf(pool, plan));
  const pendingPods = plan.unhelped.map(keyOf);
  const blockers = pendingPods.length > 0 ? plan.blockers : [];
  if (isDataFormat(output)) return io.out(formatData({ nodes, pendingPods, blockers }, output));
  if (pools.length === 0) return io.out("The cluster has no NodePool. See docs/guides/autoscaling.md to create one.\n");
  const cells = nodes.map(({ pool, node, state, next, why }) => [pool, node, state || "-", next, why]);
  io.out(
    nodes.length > 0 ? formatTable(["POOL", "NODE", "STATE", "NEXT", "WHY"], cells) : "The pools have no nodes.\n",
  );
  if (pendingPods.length === 0) return;
  const more = pendingPods.length > 1 ? ` and ${pendingPods.length - 1} more pods` : "";
  io.out(`\nNo pool can add a node for ${pendingPods[0]}${more}:\n${blockers.map((each) => `  ${each}\n`).join("")}`);
}

function rowsOf({ metadata: { name: pool = "" }, spec, status }: NodePool, { changes, kept }: ScalingPlan): NodeRow[] {
  const own = changes.filter((each) => each.pool === pool);
  const waiting: Readonly<Record<string, string>> = {
    Starting: "its node is not ready yet",
    Unneeded: `it will be removed after being unneeded for ${spec.scaleDown.idleSeconds} seconds`,
    Draining: "its pods are being evicted",
    Deleting: "the provider is deleting it",
  };
  const present = (status?.machines ?? []).map(({ name, state }) => {
    const change = own.find(({ machine }) => machine.name === name);
    return {
      pool,
      node: name,
      state,
      next: change?.to ?? state,
      why: change?.why ?? kept.get(name) ?? waiting[state] ?? "",
    };
  });
  const added = own.filter(({ to }) => to === "Starting");
  return [...present, ...added.map(({ to, why }) => ({ pool, node: "(new)", state: "", next: to, why }))];
}
