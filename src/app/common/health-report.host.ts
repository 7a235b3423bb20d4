/**
 * Publishes component health as Node conditions, so that `agent status` on any machine and the dashboard can show it.
 */
import { createEventRecorder, resourceReferences } from "#api/client/index.ts";
import { isReason } from "#api/index.ts";
import { planComponentConditions } from "#api/kubun/index.ts";
import { errorMessage, repeat } from "#lib/base/index.ts";
import { defineHostComponent, startedComponent } from "../components/component.ts";
import { ownRunner } from "../components/runner.ts";
import { hasKubelet } from "../config/features.ts";
import { isOnProbation } from "../probation/probation-protocol.ts";
import { nodeClient } from "./node.ts";
import { subprocesses } from "./subprocesses.host.ts";

const roundMs = 4_000;
/** Resync interval. Another client may have changed the Node, so it is reread even if nothing changed locally. */
const rereadMs = 5 * 60_000;

export const healthReport = defineHostComponent({
  name: "health-report",
  runsIn: "agent",
  // Disabled while a newly upgraded binary is on probation. If the upgrade were rolled back, the old binary might not
  // know these conditions and would never remove them.
  isEnabled: (config) => hasKubelet(config) && !isOnProbation,
  needs: { runner: ownRunner, subprocesses, client: nodeClient },
  onError: "restart",
  start({ world, config: { nodeName: name }, runner, subprocesses, client }) {
    const events = createEventRecorder({ world, client, component: "kubun", host: name });
    let unhealthyBefore: ReadonlySet<string> = new Set();
    let reported = { text: "", atMs: 0 };
    const report = async (): Promise<void> => {
      const all = await subprocesses.componentsWith(runner);
      // Report only problems seen twice in a row. A restarting component is briefly unhealthy, which is not worth a
      // write.
      const persistent = all.map(({ name, problems }) => ({
        name,
        problems: unhealthyBefore.has(name) ? problems : undefined,
      }));
      unhealthyBefore = new Set(all.filter(({ problems }) => problems !== undefined).map((each) => each.name));
      const text = JSON.stringify(planComponentConditions([], persistent, 0));
      if (text === reported.text && world.clock.monotonicMs() - reported.atMs < rereadMs) return;
      const node = await client.get(resourceReferences.nodes, { name });
      const conditions = planComponentConditions(node.status?.conditions ?? [], persistent, world.clock.now());
      if (conditions.length > 0) {
        const options = { type: "strategic", subresource: "status" } as const;
        await client.patch(resourceReferences.nodes, { name }, { status: { conditions } }, options);
      }
      for (const each of conditions) {
        if ("status" in each && each.status === "False")
          events.event(
            { ...node, apiVersion: "v1", kind: "Node" },
            { type: "Warning", reason: "ComponentUnhealthy", message: each.message!.replaceAll(/\s+/g, " ") },
          );
      }
      reported = { text, atMs: world.clock.monotonicMs() };
    };
    // An unreachable API is reported elsewhere. A rejected write, for example by an admission webhook, is visible only
    // here.
    const state = { refusal: undefined as string | undefined };
    const cancel = repeat(world.clock, roundMs, () =>
      report().then(
        () => {
          state.refusal = undefined;
        },
        (error: unknown) => {
          state.refusal = isReason(error, "Forbidden", "Invalid", "BadRequest") ? errorMessage(error) : undefined;
          world.log[state.refusal ? "warn" : "debug"]("failed to report node health", { error });
        },
      ),
    );
    return startedComponent(state, () => {
      cancel();
      events.stop();
    });
  },
  health: ({ refusal }) =>
    refusal === undefined
      ? undefined
      : { code: "NodeUpdateFailed", detail: `other nodes cannot see this node's problems: ${refusal}` },
});
