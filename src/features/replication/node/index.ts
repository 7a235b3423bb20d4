/** The kubelet's part of replication. The leader starts each step; the kubelet only cleans up on its own. */
import { undefinedIfNotFound } from "#api/client/index.ts";
import { replicatedVolumesFeature } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import { type Cancel, errorMessage, repeat } from "#lib/base/index.ts";
import { formatLabels, Registry } from "#lib/metrics/index.ts";
import type { KubeletExtension, KubeletExtensionContext } from "#node/kubelet/public.ts";
import {
  parseReplicationName,
  primaryRoutes,
  standbyRoutes,
  standbysOf,
  type VolumeReplication,
  volumeReplications,
  volumeSetsFeature,
} from "../api/index.ts";
import type { ReplicationHost } from "./host.ts";
import { Primary } from "./primary.ts";
import { Standby } from "./standby.ts";

export type { ReplicationHost } from "./host.ts";

const collectMs = 30_000;

export function replicationExtension(host: ReplicationHost): KubeletExtension {
  let primary: Primary;
  let standby: Standby | undefined;
  let cancel: Cancel | undefined;
  /** The replications that the leader has asked about since the last collection. */
  const active = new Set<string>();
  /** The paths that looked unused in the last collection. A VolumeReplication may be absent only for a moment. */
  let unused = new Set<string>();
  let problems: readonly ComponentProblem[] = [];
  const touch = <Request extends { readonly name: string }>(request: Request): Request => {
    active.add(request.name);
    return request;
  };

  /** Deletes the snapshots and copies that no VolumeReplication needs. */
  async function collect({ client, nodeName, started }: KubeletExtensionContext): Promise<void> {
    await started;
    const suspects = unused;
    unused = new Set();
    const failures: string[] = [];
    async function removeFrom(role: Primary | Standby, isUnused: (of: VolumeReplication | undefined) => boolean) {
      for (const name of (await role.names()).filter((each) => !active.has(each))) {
        const replication = await undefinedIfNotFound(client.get(volumeReplications, { name }));
        if (!isUnused(replication) || active.has(name)) continue;
        const path = role.tree.pathOf(name);
        unused.add(path);
        if (suspects.has(path))
          await role
            .remove(name, replication?.status?.lineage)
            .catch((error: unknown) => failures.push(`${path}: ${errorMessage(error)}`));
      }
    }
    await removeFrom(primary, (of) => of?.status?.standby === undefined);
    // A replaced standby keeps its copy until the new standby has one.
    await removeFrom(standby!, (of) => {
      const { phase, standby: current, absentStandbys } = of?.status ?? {};
      const hasEnded = current === undefined && absentStandbys !== undefined;
      return of === undefined || ((phase === "Current" || hasEnded) && !standbysOf(of).includes(nodeName));
    });
    active.clear();
    problems = failures.slice(0, 1).map((detail) => ({ code: "VolumeCopyNotDeleted", detail }));
  }

  return {
    declaredFeatures: () => (host.hasBtrfs() ? [replicatedVolumesFeature, volumeSetsFeature] : []),
    problems: () => problems,
    start(kubelet) {
      const { clock, log } = kubelet.world;
      primary = new Primary(kubelet, host);
      standby = new Standby(kubelet, host);
      kubelet.localVolumes.mounts.admitReplicated = (pod, volume, signal) => primary.gate.admit(pod, volume, signal);
      cancel = repeat(clock, collectMs, () =>
        collect(kubelet).catch((error: unknown) => log.warn("failed to list volume copies", { error })),
      );
    },
    async stop() {
      cancel?.();
      standby?.stop();
    },
    routes({ volumeFences, started }, router) {
      router.serve(primaryRoutes.state, ({ name }) => primary.state(name));
      router.serve(primaryRoutes.capture, (request, signal) => primary.capture(touch(request), signal));
      router.serve(primaryRoutes.fence, async ({ name, volumes }) => {
        await started;
        await volumeFences.set(parseReplicationName(name).namespace, volumes);
        return true;
      });
      router.serveToNodes(primaryRoutes.stream, (request, actsFor, signal) => primary.stream(request, actsFor, signal));
      router.serve(standbyRoutes.state, (request) => standby!.state(touch(request).name));
      router.serve(standbyRoutes.sync, (request) => standby!.sync(touch(request)));
      router.serve(standbyRoutes.stopTransfer, (request) => standby!.stopTransfer(touch(request).name));
      router.serve(standbyRoutes.promote, async (request, signal) => {
        await standby!.promote(touch(request), signal);
        return true;
      });
    },
    async metrics() {
      const ages = (await standby?.ages()) ?? [];
      if (ages.length === 0) return "";
      const registry = new Registry();
      const lag = registry.gauge("kubun_volume_standby_lag_seconds", "Age of this node's copy of replicated volumes");
      for (const [name, ageMs] of ages) {
        const { namespace, nodeName } = parseReplicationName(name);
        lag.set(ageMs / 1000, formatLabels({ namespace, primary: nodeName }));
      }
      return registry.format();
    },
  };
}
