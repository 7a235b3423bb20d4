/** Watches the node's CNI configuration, and tells the cluster which plugins the node executes. */
import { resourceReferences } from "#api/client/index.ts";
import { cniPluginsAnnotation } from "#api/kubun/index.ts";
import { repeat } from "#lib/base/index.ts";
import { defineComponent, startedComponent } from "../../components/component.ts";
import { hasRealPods } from "../../config/features.ts";
import { connectToApi } from "../api-access.host.ts";
import { allNodes } from "./network.ts";
import { containerRuntime } from "./runtime.ts";
import { kubeletSetup } from "./setup.ts";

const refreshMs = 3_000;

export const cniConfiguration = defineComponent({
  name: "cni",
  runsIn: "kubelet",
  isEnabled: hasRealPods,
  needs: { setup: kubeletSetup, runtime: containerRuntime, nodes: allNodes },
  onError: "restart",
  start({ world, config: { nodeName: name }, setup, runtime, nodes }) {
    const cni = runtime.cni!;
    const client = connectToApi(setup.api.kubelet, "cni");
    const publish = async () => {
      const node = nodes!.get(name);
      const wanted = cni.monitor.pluginTypes.join() || null;
      if (node === undefined || (node.metadata.annotations?.[cniPluginsAnnotation] ?? null) === wanted) return;
      const patch = { metadata: { annotations: { [cniPluginsAnnotation]: wanted } } };
      await client
        .patch(resourceReferences.nodes, { name }, patch, { type: "merge" })
        .catch((error: unknown) => world.log.debug("failed to publish the node's CNI plugins", { error }));
    };
    // Two timers, so that an unreachable API server does not delay the refresh.
    const stack = new DisposableStack();
    stack.defer(repeat(world.clock, refreshMs, () => cni.monitor.refresh()));
    stack.defer(repeat(world.clock, refreshMs, publish));
    return startedComponent(cni, () => stack.dispose());
  },
  health: ({ monitor: { failure, ignored }, podProblems }) => [
    ...(failure ? [failure] : []),
    ...podProblems,
    ...ignored,
  ],
});
