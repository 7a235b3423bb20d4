/** An API server and a kubelet for the matrix, with every kind served and the objects of the node n1. */
import { createClient } from "#api/client/index.ts";
import { snapshotCrds } from "#api/index.ts";
import { kubunCrds } from "#cmd/agent/api-server.ts";
import { controllerSet } from "#cmd/agent/controllers.ts";
import { type NodeBackups, serveBackups } from "#features/backup/node/routes.ts";
import { nodeCheckRoute } from "#features/health/api/kubelet-routes.ts";
import { gatewayDefinitions } from "#features/ingress/api/index.ts";
import { monitoringApi } from "#features/monitoring/apiserver/index.ts";
import { nodeFailedRequestsRoute, nodeLogsRoute, nodeMetricsRoute } from "#features/monitoring/api/kubelet-routes.ts";
import { registryApi } from "#features/registry/apiserver/index.ts";
import type { KubeletRouter } from "#node/kubelet/public.ts";
import { createKubeletApi, type KubeletApi, type KubeletApiOptions } from "#node/kubelet/server/routes.ts";
import { establishCrd } from "../../integration/apiserver/establish.ts";
import { mergePatch, pod } from "../../integration/apiserver/fixtures.ts";
import { actors, type AttackedServer, victimNamespace, attackerNamespace, startAttackedServer } from "../api-server.ts";

export const matrixCrds = [...kubunCrds, ...gatewayDefinitions(), ...snapshotCrds()];

/** Every route targets the object with this name. */
export const objectName = "n1";

const rbac = "/apis/rbac.authorization.k8s.io/v1";
const reached = async () => new Response("reached");

export async function startMatrixServer(): Promise<AttackedServer> {
  const api = await startAttackedServer({
    audit: undefined,
    controllerRules: controllerSet.permissions(),
    extension: () => reached,
    mountedApis: [registryApi(reached), { ...monitoringApi, serve: reached }],
    isAccepted: async () => true,
  });
  const create = async (path: string, body: object): Promise<void> => {
    const { code, text } = await api.call("POST", path, body);
    if (code > 299) throw new Error(`${path}: ${text}`);
  };
  for (const definition of matrixCrds) {
    if (!kubunCrds.includes(definition))
      await create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition);
    await establishCrd(api, definition.metadata.name);
  }
  const binding = (role: string, name: string) => ({
    metadata: { name },
    roleRef: { kind: "ClusterRole", name: role },
    subjects: [{ kind: "User", name }],
  });
  await create(`${rbac}/namespaces/${attackerNamespace}/rolebindings`, binding("view", "viewer"));
  await create(`${rbac}/namespaces/${victimNamespace}/rolebindings`, binding("admin", "other-admin"));
  await create(`${rbac}/clusterrolebindings`, binding("kubun:image-pusher", "pusher"));
  await create(`${rbac}/clusterrolebindings`, {
    ...binding("cluster-admin", "cluster-admin"),
    metadata: { name: "own" },
  });
  for (const [path, object] of objectsOfNode()) await create(path, object);
  const { uid } = (
    await api.call("GET", `/api/v1/namespaces/${attackerNamespace}/persistentvolumeclaims/${objectName}`)
  ).body.metadata;
  await api.call("PATCH", `/api/v1/persistentvolumes/${objectName}`, { spec: { claimRef: { uid } } }, mergePatch);
  return api;
}

/** Returns the objects that n1 owns or that its pod uses, by the path of their collection. */
function objectsOfNode(): readonly (readonly [string, object])[] {
  const metadata = { name: objectName };
  const core = `/api/v1/namespaces/${attackerNamespace}`;
  const digest = `sha256:${"0".repeat(64)}`;
  const image = { reference: "kubun.local/own:1", architecture: "amd64", id: digest, digest, sizeBytes: 1 };
  const storage = { storage: "1Gi" };
  const accessModes = ["ReadWriteOnce"];
  const volumes = [
    { name: "secret", secret: { secretName: objectName } },
    { name: "config", configMap: { name: objectName } },
    { name: "claim", persistentVolumeClaim: { claimName: objectName } },
    { name: "token", projected: { sources: [{ serviceAccountToken: { path: "token" } }] } },
  ];
  const claimRef = { namespace: attackerNamespace, name: objectName };
  const pool = { name: "pool", generation: 1, resourceSliceCount: 1 };
  return [
    [`${core}/secrets`, { metadata }],
    [`${core}/configmaps`, { metadata }],
    [`${core}/serviceaccounts`, { metadata }],
    [
      `${core}/persistentvolumeclaims`,
      { metadata, spec: { accessModes, resources: { requests: storage }, volumeName: objectName } },
    ],
    [
      "/api/v1/persistentvolumes",
      { metadata, spec: { accessModes, capacity: storage, claimRef, hostPath: { path: "/v" } } },
    ],
    [`${core}/pods`, pod(objectName, { nodeName: "n1", serviceAccountName: objectName, volumes })],
    ["/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases", { metadata }],
    ["/apis/storage.k8s.io/v1/csinodes", { metadata, spec: { drivers: [] } }],
    ["/apis/resource.k8s.io/v1/resourceslices", { metadata, spec: { nodeName: "n1", driver: "example.com", pool } }],
    ["/apis/kubun.dev/v1alpha1/localvolumeinventories", { metadata, spec: { directories: [] } }],
    ["/apis/kubun.dev/v1alpha1/clusterimages", { metadata, spec: { ...image, nodeName: "n1", nodeRole: "worker" } }],
  ];
}

/** Returns the routes of n1's kubelet. Only authorization works; a request that reaches a handler fails with 500. */
export function createKubelet(api: AttackedServer): KubeletApi {
  const ignore = () => undefined;
  const backups = { kept: { find: ignore } } as unknown as NodeBackups;
  const options = {
    world: { ...api.options.world, log: { warn: ignore } },
    nodeName: "n1",
    client: createClient({ transport: (request) => api.server.handle(request, actors.kubelet), userAgent: "kubelet" }),
    reports: { metrics: {} },
    // No volume is being moved, and no backup is running.
    localVolumes: { mayRead: () => false },
    moreRoutes: (router: KubeletRouter) => {
      serveBackups(api.options.world.clock, backups, router);
      for (const route of [nodeFailedRequestsRoute, nodeLogsRoute, nodeMetricsRoute, nodeCheckRoute])
        router.serve<object, unknown>(route, () => Promise.reject(new Error("reached")));
    },
  };
  return createKubeletApi(options as unknown as KubeletApiOptions);
}
