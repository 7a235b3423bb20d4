/** Lets only the pods of allowed namespaces reach the cloud's metadata service. Until those are known, no pod can. */
import { createInformer, resourceReferences } from "#api/client/index.ts";
import { cloudMetadataLabel, hasGrant } from "#api/kubun/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { ApplyLoop, cidrsOf } from "#lib/base/index.ts";
import { MetadataTable } from "#node/network/io.ts";
import { withCache } from "#node/offline-mode/index.ts";
import { defineComponent, startedComponent } from "../../components/component.ts";
import { hasRealPods } from "../../config/features.ts";
import { connectToApi } from "../api-access.host.ts";
import { offlineCache } from "../offline-cache.ts";
import { allNamespaces } from "./network.ts";
import { containerRuntime } from "./runtime.ts";
import { listedAddressesOf } from "./pod-addresses.ts";
import { kubeletSetup } from "./setup.ts";

/** The longest that a ruleset flush leaves the addresses open with `--pod-network cni`. */
const verifyMs = 2_000;

export const cloudMetadataGrants = defineComponent({
  name: "cloud-metadata",
  runsIn: "kubelet",
  isEnabled: hasRealPods,
  needs: { cache: offlineCache, setup: kubeletSetup, runtime: containerRuntime, namespaces: allNamespaces },
  start({ world, config, cache, setup, runtime: { network }, namespaces }) {
    const allowed = new Set<string>();
    // The built-in network knows its pods' addresses, and repairs its own rules.
    const tables = network ? [] : cidrsOf(config.podCidr).map((cidr) => new MetadataTable(cidr));
    const pods = network
      ? undefined
      : createInformer({
          world,
          client: withCache(connectToApi(setup.api.kubelet, "cloud-metadata"), cache),
          resource: resourceReferences.pods,
          fieldSelector: `spec.nodeName=${config.nodeName}`,
        });
    const isAllowed = ({ metadata }: Pod) => allowed.has(metadata.namespace);
    const loop = new ApplyLoop({
      world,
      log: world.log,
      what: "the rules for cloud metadata addresses",
      apply() {
        network?.allowCloudMetadata(allowed);
        const clients = [...(pods?.list() ?? [])].filter(isAllowed).flatMap(listedAddressesOf);
        for (const table of tables) table.replace(clients);
      },
      isIntact: () => tables.every((table) => table.exists()),
      verifyMs: network ? 60_000 : verifyMs,
    });
    const unsubscribe = namespaces.subscribe(({ type, object }) => {
      if (type !== "deleted" && hasGrant(object, cloudMetadataLabel)) allowed.add(object.metadata.name);
      else if (!allowed.delete(object.metadata.name)) return;
      loop.request();
    });
    pods?.subscribe(({ object }) => {
      if (isAllowed(object)) loop.request();
    });
    pods?.start();
    loop.request();
    return startedComponent(loop, () => {
      unsubscribe();
      pods?.stop();
      return loop.stop();
    });
  },
  health: ({ problem }) => (problem === undefined ? undefined : { code: "ComponentUnhealthy", detail: problem }),
});
