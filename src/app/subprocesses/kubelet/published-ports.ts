/** Has the host's firewalls judge the published ports that ask for it, and tells users how to open them. */
import { createInformer, resourceReferences } from "#api/client/index.ts";
import { firewalledLabel, firewalledPortsOf, hostFirewallAnnotation } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import { ApplyLoop, cidrsOf, repeat } from "#lib/base/index.ts";
import { PublishedPortFilter } from "#node/network/io.ts";
import { withCache } from "#node/offline-mode/index.ts";
import { defineComponent, startedComponent } from "../../components/component.ts";
import { filtersPublishedPorts } from "../../config/features.ts";
import { connectToApi } from "../api-access.host.ts";
import { offlineCache } from "../offline-cache.ts";
import { allNodes } from "./network.ts";
import { kubeletSetup } from "./setup.ts";

const checkMs = 2_000;
/** Without published ports, a check only refreshes the annotation. */
const idleCheckMs = 30_000;
const syncMsMax = 60_000;

export const publishedPorts = defineComponent({
  name: "published-ports",
  runsIn: "kubelet",
  isEnabled: filtersPublishedPorts,
  needs: { cache: offlineCache, setup: kubeletSetup, nodes: allNodes },
  onError: "restart",
  start({ world, config: { nodeName: name, podCidr }, cache, setup, nodes }) {
    const client = connectToApi(setup.api.kubelet, "published-ports");
    const selection = { world, client: withCache(client, cache), labelSelector: firewalledLabel };
    const informers = [
      createInformer({ ...selection, resource: resourceReferences.services }),
      createInformer({ ...selection, resource: resourceReferences.pods, fieldSelector: `spec.nodeName=${name}` }),
    ] as const;
    const filters = cidrsOf(podCidr).map((cidr) => new PublishedPortFilter(cidr));
    const state = { problems: [] as readonly ComponentProblem[], isIdle: false };
    const startedMs = world.clock.monotonicMs();
    const options = { world, log: world.log, isIntact: () => true, verifyMs: 3_600_000 };
    const publishing = new ApplyLoop({
      ...options,
      what: "the annotation about the host's firewall",
      async apply() {
        const text = filters[0]!.firewall && JSON.stringify(filters[0]!.firewall);
        const node = nodes!.get(name);
        if (cache.isOffline || !node || node.metadata.annotations?.[hostFirewallAnnotation] === text) return;
        const patch = { metadata: { annotations: { [hostFirewallAnnotation]: text ?? null } } };
        await client.patch(resourceReferences.nodes, { name }, patch, { type: "merge" });
      },
    });
    const applying = new ApplyLoop({
      ...options,
      what: "the firewall rules for published ports",
      async apply() {
        const ports = informers.flatMap((each) => [...each.list()].flatMap(firewalledPortsOf));
        for (const filter of filters) filter.closeUntilApplied("kubelet", ports);
        // Until then, the previous run's rules stay in effect, or the ports are closed.
        if (!informers.every(({ hasSynced }) => hasSynced)) {
          if (world.clock.monotonicMs() - startedMs < syncMsMax) return;
          throw new Error("the API server has not listed the Services and pods");
        }
        state.isIdle = ports.length === 0;
        state.problems = (await Promise.all(filters.map((filter) => filter.apply(ports)))).flat();
        publishing.request();
      },
    });
    const cancels = [
      repeat(world.clock, checkMs, () => (state.isIdle ? undefined : applying.request())),
      repeat(world.clock, idleCheckMs, () => applying.request()),
      ...informers.map((each) => each.subscribe(() => applying.request())),
    ];
    for (const informer of informers) {
      informer.start();
      void informer.synced.then(() => applying.request());
    }
    return startedComponent({ state, applying, publishing }, async () => {
      for (const cancel of cancels) cancel();
      for (const informer of informers) informer.stop();
      void publishing.stop();
      await applying.stop();
    });
  },
  health({ state, applying, publishing }) {
    const detail = applying.problem ?? publishing.problem;
    return detail === undefined ? state.problems : [...state.problems, { code: "ComponentUnhealthy", detail }];
  },
});
