/** Takes a one-time snapshot of everything that scheduling decisions depend on. */
import type { World } from "#lib/base/index.ts";
import { createInformerSet, resourceReferences, type Client, type InformerSet } from "#api/client/index.ts";
import { ClusterState } from "../state/cluster-state.ts";
import { DeviceState } from "../devices/device-state.ts";
import { createListers } from "../state/listers.ts";
import { schedulerPlugins } from "../plugins/index.ts";
import type { Listers, Snapshot } from "../plugins/plugin.ts";
import { defaultProfile } from "../configuration/default-profile.ts";
import type { SchedulerProfile } from "../configuration/profile.ts";
import { VolumeBinder } from "../storage/volume-binder.ts";

export async function takeSnapshot(options: {
  readonly client: Client;
  readonly world: World;
  readonly profile?: SchedulerProfile;
}): Promise<Snapshot> {
  const { client, world, profile = defaultProfile } = options;
  const informers = createInformerSet({ client, world });
  const { nodes, pods, listers } = watchSchedulerSnapshot(informers, { client, world });
  await informers.synced();
  informers.stop();
  const cluster = new ClusterState();
  for (const node of nodes.list()) cluster.putNode(node);
  for (const pod of pods.list()) {
    if (pod.spec?.nodeName) cluster.putPod(pod);
    else if (pod.status?.nominatedNodeName) cluster.nominate(cluster.podInfo(pod), pod.status.nominatedNodeName);
  }
  return { ...listers, cluster, plugins: schedulerPlugins, profile };
}

/** Adds informers for everything that scheduling decisions depend on. `pods` excludes terminated pods. */
export function watchSchedulerSnapshot(
  informers: InformerSet,
  { client, world }: { readonly client: Client; readonly world: World },
) {
  const nodes = informers.informer(resourceReferences.nodes);
  const pods = informers.informer(resourceReferences.pods, {
    fieldSelector: "status.phase!=Succeeded,status.phase!=Failed",
  });
  const nothing = () => undefined;
  const others = createListers(informers, { onLabels: nothing, onBudgets: nothing });
  const storage = new VolumeBinder({ client, world, informers, onChange: nothing }).lister;
  const devices = new DeviceState(informers, { onDevices: nothing, onClaim: nothing }).lister;
  const listers: Listers = { ...others, storage, devices };
  return { nodes, pods, listers };
}
