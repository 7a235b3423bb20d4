/** The cluster API (`/kubun/v1/`) behind a real API server. */
import { afterAll, beforeAll } from "bun:test";
import { createClient, resourceReferences } from "#api/client/index.ts";
import type { Draft, KubeObject } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { type UserInfo, workerGroup } from "#apiserver/index.ts";
import { type ClusterApiOptions, createClusterApi } from "#cluster/api/index.ts";
import { CredentialRegistry } from "#cluster/users/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { loadOrCreateClusterPki, openPkiDirectory } from "#lib/pki/index.ts";
import { RevocationList } from "#lib/pki/io.ts";
import { type NodeRecord, putNodeRecord } from "#store/cluster/index.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { until } from "../../support/eventually.ts";
import { electLeader, serverRecord, stubMember } from "../../support/node-records.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { createFaultyStorage } from "../apiserver/faulty-storage.ts";
import { admin, type TestResponse, startServer, type TestServer } from "../apiserver/harness.ts";

const { nodes, pods } = resourceReferences;

export const pki = await loadOrCreateClusterPki({
  directory: openPkiDirectory(testDirectory()),
  nodeName: "m1",
  apiServerNames: { dnsNames: ["kubernetes"], ipAddresses: [] },
  kubeletAddresses: [],
  etcdAddresses: [],
  peer: undefined,
  nowMs: Date.now(),
});

export const settings = {
  podCidr: "10.42.0.0/16",
  serviceCidr: "10.43.0.0/16",
  dnsAddress: "10.43.0.10",
  clusterDomain: "cluster.local",
  nodePorts: { first: 30000, last: 32767 },
};

export const nodeUser = (name: string): UserInfo => ({
  username: `system:node:${name}`,
  groups: ["system:nodes", "system:authenticated", workerGroup(name)],
});

/** Formats an error response as `404 message`. */
export const formatErrorResponse = ({ code, body }: TestResponse): string => `${code} ${body?.message}`;

/**
 * Starts one API server for the test file. The returned function removes its Nodes and pods, and creates a cluster with
 * a new simulated clock and a new store for its records. The cluster's only member is the server m1.
 */
export function useClusters() {
  let api: TestServer;
  let handle: ReturnType<typeof createClusterApi>;
  beforeAll(async () => {
    api = await startServer({ extension: () => (request) => handle(request), admitsPods: true });
  });
  afterAll(() => api[Symbol.asyncDispose]());

  return async (overrides: Partial<ClusterApiOptions> = {}) => {
    await api.call("DELETE", "/api/v1/namespaces/default/pods", { gracePeriodSeconds: 0 });
    await api.call("DELETE", "/api/v1/nodes");
    const cluster = await createCluster(api);
    handle = createClusterApi({
      ...cluster,
      pki,
      settings,
      clusterId: "cluster-1",
      nodeName: "m1",
      // Only the tunnel handlers use this.
      nodes: {} as ClusterApiOptions["nodes"],
      users: new CredentialRegistry({ ...cluster, pki, revocations: new RevocationList(`${testDirectory()}/revoked`) }),
      readEndpoints: () => ({ servers: [], extension: { id: "cluster-1" } }),
      version: "v1.37.0",
      maxVoters: 3,
      nodeState: async () => "absent",
      answersAt: async () => true,
      readEncryptionKeys: () => "encryption keys",
      readSnapshotSchedule: async () => ({}),
      binaries: undefined,
      findLeaveBlockers: async () => [],
      ...overrides,
    });
    return cluster;
  };
}

async function createCluster(api: TestServer) {
  const world = createFakeWorld();
  const { storage, faults, watches } = createFaultyStorage(createMemoryStorage(world));
  /** `intercept` can respond in place of the API server. */
  const clientOf = (user: UserInfo, intercept?: (request: Request) => Promise<Response | undefined>) =>
    createClient({
      transport: async (request) => (await intercept?.(request)) ?? api.server.handle(request, user),
      userAgent: "test",
    });
  const { client } = api;
  await putNodeRecord(storage, serverRecord(1));
  return {
    ...stubMember(),
    api,
    world,
    storage,
    faults,
    watches,
    client,
    clientOf,
    leaderKey: await electLeader(storage),
    call: (method: string, path: string, body?: unknown, user: UserInfo | null = admin) =>
      api.call(method, `/kubun/v1/${path}`, body, { user }),
    /** Creates a record and a Node. */
    addNode: async (record: NodeRecord, node: Partial<Draft<Node>> = {}) => {
      await putNodeRecord(storage, record);
      return client.create(nodes, { ...node, metadata: { name: record.name, ...node.metadata } });
    },
    addPod: (name: string, nodeName: string, metadata: KubeObject["metadata"] = {}) =>
      client.create(pods, {
        metadata: { name, namespace: "default", ...metadata },
        spec: { nodeName, containers: [{ name: "app", image: "app" }] },
      }),
    podNames: async () => (await client.list(pods)).items.map(({ metadata }) => metadata.name),
    /** Runs `write` just before the next transaction, as a concurrent request might. */
    beforeNextWrite: (write: () => Promise<unknown>) => {
      faults.txn = async (request) => {
        delete faults.txn;
        await write();
        return storage.txn(request);
      };
    },
    /** Waits until the code under test has set a timer, and then advances the clock. */
    tick: async (ms: number) => {
      await until(() => world.pendingTimers > 0);
      await world.advance(ms);
    },
  };
}
