/** Convergence checks: what must hold once a cluster has run without faults or changes for a while. */
import { isConditionTrue } from "#api/index.ts";
import { type Cluster, type Container, resources } from "#lab/library/index.ts";
import { equalJson } from "#lib/base/index.ts";
import { port, type DesiredState, type Workload } from "./workloads.ts";

/**
 * Returns true if all nodes are ready and the desired state, running containers, pods and Services agree. Rejects with the
 * first difference.
 */
export async function checkConverged(
  cluster: Cluster,
  desiredStates: ReadonlyMap<Workload, DesiredState>,
  running: ReadonlySet<Container>,
): Promise<true> {
  // Without this check, an agent that hangs at startup would go unnoticed, because its pods move to other nodes.
  const { items: nodes } = await cluster.client.list(resources.nodes);
  expectSame(
    "the ready nodes",
    nodes.filter(({ status }) => isConditionTrue(status?.conditions, "Ready")).map(({ metadata }) => metadata.name),
    cluster.nodes.map(({ name }) => name),
  );

  const wanted = [...desiredStates].flatMap(([{ name }, { replicas, version }]) =>
    Array.from({ length: replicas }, () => `${name}:${version}`),
  );
  expectSame(
    "the running images",
    Array.from(running, ({ image }) => image),
    wanted,
  );

  const { items: pods } = await cluster.client.list(resources.pods);
  expectSame(
    "the pods",
    pods.map(({ metadata, status }) => {
      const isReady = !metadata.deletionTimestamp && isConditionTrue(status?.conditions, "Ready");
      return `${metadata.name} ${isReady ? status?.podIP : "(not ready)"}`;
    }),
    Array.from(running, ({ pod }) => `${pod.name} ${pod.address}`),
  );

  const { items: slices } = await cluster.client.list(resources.endpointSlices, { namespace: "default" });
  const endpoints = slices.flatMap((slice) => slice.endpoints ?? []).filter(({ targetRef }) => targetRef);
  expectSame(
    "the endpoints",
    endpoints.flatMap(({ addresses }) => addresses),
    Array.from(running, ({ pod }) => pod.address),
  );

  for (const [{ name }, { version }] of desiredStates) {
    const response = await cluster.visit(`http://${name}:${port}`);
    expectSame(`the answers of the Service ${name}`, [await response.text()], [`${name}:${version}`]);
  }
  return true;
}

/** An idle cluster writes only node Leases, and the gaps between those writes are longer than this. */
const restMs = 2_000;

/** Returns true if nothing is written for a while. Detects two writers that keep undoing each other's changes. */
export async function checkQuiescent(cluster: Cluster): Promise<true> {
  const committedIndex = () => Math.max(...cluster.nodes.map(({ raft }) => raft?.committedIndex ?? 0));
  const before = committedIndex();
  await cluster.clock.advance(restMs);
  const writes = committedIndex() - before;
  if (writes > 0)
    throw new Error(`the cluster should be idle, but the store committed ${writes} writes in ${restMs} ms`);
  return true;
}

function expectSame(what: string, found: readonly string[], wanted: readonly string[]): void {
  if (equalJson(found.toSorted(), wanted.toSorted())) return;
  throw new Error(`${what} are ${found.toSorted().join(", ")}, and should be ${wanted.toSorted().join(", ")}`);
}
