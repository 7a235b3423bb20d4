/** Creates objects in the API server of the running transcript, and changes them as controllers would. */
import { createClient, type ResourceReference, resourceReferences } from "#api/client/index.ts";
import { type KubeObject, newLocalVolume } from "#api/index.ts";
import { backups } from "#features/backup/api/index.ts";
import { admin } from "../apiserver/harness.ts";
import { apiServer, hoursAgo } from "./harness.ts";

export const {
  nodes,
  pods,
  secrets,
  namespaces,
  persistentVolumeClaims: claims,
  persistentVolumes: volumes,
} = resourceReferences;

type Resource = ResourceReference<KubeObject>;
type Fields = { readonly metadata?: object; readonly status?: object | undefined } & Record<string, unknown>;

export const client = createClient({
  transport: async (request) => (await apiServer()).server.handle(request, admin),
  userAgent: "test",
});

/** `key` is `NAME` or `NAMESPACE/NAME`. */
function nameOf(key: string) {
  const [name = "", namespace] = key.split("/").reverse();
  return { name, namespace };
}

export async function add(resource: Resource, key: string, { status, ...fields }: Fields = {}) {
  await client.create(resource, { ...fields, metadata: { ...nameOf(key), ...fields.metadata } });
  if (status) await setStatus(resource, key, status);
}

export const change = (resource: Resource, key: string, patch: object) =>
  client.patch(resource, nameOf(key), patch, { type: "merge" });
export const remove = (resource: Resource, key: string, gracePeriodSeconds = 0) =>
  client.delete(resource, nameOf(key), { gracePeriodSeconds });
export const setStatus = (resource: Resource, key: string, status: object) =>
  client.patch(resource, nameOf(key), { status }, { type: "merge", subresource: "status" });

/** Returns a step that gives this status to the unfinished objects of a kind, or deletes them if there is none. */
export const advance = (resource: Resource, status?: object) => async () => {
  for (const object of (await client.list(resource)).items) {
    if (/"phase":"(Succeeded|Completed|\w*Failed)"/.test(JSON.stringify(object))) continue;
    const name = String(object.metadata.name);
    await (status ? setStatus(resource, name, status) : remove(resource, name));
  }
};

/** Adds the nodes m1, m2 and `down`. */
export async function addNodes(): Promise<void> {
  for (const name of ["m1", "m2", "down"])
    await add(nodes, name, {
      status: { conditions: [{ type: "Ready", status: name === "down" ? "Unknown" : "True" }] },
    });
}

export const addClaim = (name: string, spec: object = {}, metadata: object = {}) =>
  add(claims, `default/${name}`, {
    metadata,
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } }, ...spec },
  });

/** Adds a claim that is bound to `pv-NAME`, which is a local volume unless it has another `source`. */
export async function addVolume(name: string, nodeName: string, source?: object): Promise<void> {
  await addClaim(
    name,
    { volumeName: `pv-${name}` },
    { annotations: { "volume.kubernetes.io/selected-node": nodeName } },
  );
  const claim = await client.get(claims, { namespace: "default", name });
  const local = newLocalVolume(claim, { name: `pv-${name}`, nodeName, reclaimPolicy: "Delete", annotations: {} });
  const fields = source ? { spec: { ...local.spec, csi: undefined, ...source } } : local;
  await add(volumes, `pv-${name}`, { ...fields, status: { phase: "Bound" } });
  await setStatus(claims, `default/${name}`, { phase: "Bound" });
}

/** `mounts` are claims and host paths. A pod has a controller unless its name starts with `bare`. */
export function addPod(name: string, nodeName: string, ...mounts: string[]) {
  const owner = { apiVersion: "apps/v1", kind: "ReplicaSet", name: "app", uid: "1", controller: true };
  const sourceOf = (mount: string) =>
    mount.startsWith("/") ? { hostPath: { path: mount } } : { persistentVolumeClaim: { claimName: mount } };
  return add(pods, `default/${name}`, {
    metadata: { ownerReferences: name.startsWith("bare") ? [] : [owner] },
    spec: {
      nodeName,
      volumes: mounts.map((mount, at) => ({ name: `v${at}`, ...sourceOf(mount) })),
      containers: [
        { name: "app", image: "app", volumeMounts: mounts.map((_, at) => ({ name: `v${at}`, mountPath: `/v${at}` })) },
      ],
    },
    status: { phase: "Running" },
  });
}

export const target = { location: "nodes", secretName: "saved" };
export const copy = { location: "node:m2", snapshotId: "1" };

export const addBackup = (name: string, ageHours: number, status: object = {}, spec: object = {}) =>
  add(backups, name, {
    spec: { target, ...spec },
    status: { phase: "Completed", startTime: hoursAgo(ageHours), ...status },
  });

/** A backup's entry for the volume from `addVolume`. */
export const savedVolume = (claim: string, more: object = {}) => ({
  name: `pv-${claim}`,
  claim: `default/${claim}`,
  node: "m1",
  capacityBytes: 2 ** 31,
  copies: [copy],
  ...more,
});
