/** A kubelet on a simulated host with the test CSI driver, and a claim of that driver. */
import { resourceReferences } from "#api/client/index.ts";
import type { PersistentVolumeSpec, PodSpec } from "#api/types/core.v1.ts";
import type { CSIDriverSpec } from "#api/types/storage.v1.ts";
import { driverName, TestCsiDriver } from "../../support/csi-driver.ts";
import { nodeName, startKubelet } from "./harness.ts";

const { csiDrivers, nodes, persistentVolumeClaims, persistentVolumes, pods } = resourceReferences;
export const csiRegistrationSocket = `/var/lib/kubelet/plugins_registry/${driverName}-reg.sock`;
export const csiVolumeSource = { driver: driverName, volumeHandle: "disk-1", fsType: "ext4" };
export const claimName = { namespace: "default", name: "data" };
export const statusPatchOptions = { type: "merge", subresource: "status" } as const;
const app = { name: "app", image: "busybox:1.36" };
export const podSpecWithClaim: Partial<PodSpec> = {
  volumes: [{ name: "v", persistentVolumeClaim: { claimName: "data" } }],
  containers: [{ ...app, volumeMounts: [{ name: "v", mountPath: "/data" }] }],
};

export async function startCsiKubelet(spec: CSIDriverSpec = { attachRequired: false }) {
  const driver = new TestCsiDriver();
  const t = await startKubelet({ callPlugin: driver.call });
  const { client } = t;
  await client.create(csiDrivers, { metadata: { name: driverName }, spec });
  t.host.putSocket(csiRegistrationSocket, "1");
  await t.eventually(() => driver.registrations.length > 0);
  return {
    t,
    driver,
    client,
    async bind(volume: PersistentVolumeSpec = { csi: csiVolumeSource }) {
      const size = { storage: "1Gi" };
      const shared = { accessModes: ["ReadWriteOnce" as const], volumeMode: volume.volumeMode ?? "Filesystem" };
      const claim = await client.create(persistentVolumeClaims, {
        metadata: claimName,
        spec: { ...shared, volumeName: "pv", resources: { requests: size } },
      });
      const claimRef = { ...claimName, uid: claim.metadata.uid };
      await client.create(persistentVolumes, {
        metadata: { name: "pv" },
        spec: { ...shared, capacity: size, claimRef, ...volume },
      });
      await client.patch(
        persistentVolumeClaims,
        claimName,
        { status: { phase: "Bound", capacity: size } },
        statusPatchOptions,
      );
    },
    async remove(name: string) {
      await client.delete(pods, { namespace: "default", name }, { gracePeriodSeconds: 1 });
      await t.until(name, (pod) => pod === undefined);
    },
    /** Advances the clock until the condition holds. */
    async pass(condition: () => boolean | Promise<boolean>) {
      for (let step = 0; !(await condition()); step++) {
        if (step > 1000) throw new Error(`not reached: ${condition.toString()}`);
        await t.world.advance(250);
        await client.get(nodes, { name: nodeName });
      }
    },
    hasEvent: async (name: string, text: string) => (await t.events(name)).some((each) => each.includes(text)),
    inUse: async () => (await client.get(nodes, { name: nodeName })).status?.volumesInUse ?? [],
    [Symbol.asyncDispose]: () => t[Symbol.asyncDispose](),
  };
}
