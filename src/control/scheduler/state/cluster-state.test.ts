import { expect, test } from "bun:test";
import { ClusterState } from "./cluster-state.ts";
import { testNode as node, testState, testPod as pod } from "../test-objects.ts";

const types = (events: ReturnType<ClusterState["putNode"]>) => events.map((each) => each.type);

test("each cluster change returns its scheduling events, and a heartbeat returns none", () => {
  const state = new ClusterState();
  expect(types(state.putNode(node("a")))).toEqual(["nodeAdded"]);
  expect(state.putNode({ ...node("a"), metadata: { ...node("a").metadata, resourceVersion: "7" } })).toEqual([]);
  expect(types(state.putNode(node("a", { cpu: "8" })))).toEqual(["nodeAllocatable"]);
  expect(types(state.putNode(node("a", { cpu: "8", labels: { x: "y" } })))).toEqual(["nodeLabels"]);
  const cordoned = node("a", { cpu: "8", labels: { x: "y" }, spec: { unschedulable: true } });
  expect(types(state.putNode(cordoned))).toEqual(["nodeTaints"]);
  expect(types(state.putPod(pod("p", { on: "a" })))).toEqual(["assignedPodAdded"]);
  expect(state.putPod(pod("p", { on: "a" }))).toEqual([]);
  expect(types(state.putPod(pod("p", { on: "a", labels: { x: "y" } })))).toEqual([
    "assignedPodDeleted",
    "assignedPodAdded",
  ]);
  expect(types(state.deletePod("pod-p"))).toEqual(["assignedPodDeleted"]);
  expect(state.deletePod("pod-p")).toEqual([]);
});

test("an assumed pod is counted once, before and after its binding is observed", () => {
  const { cluster } = testState([node("a")]);
  const wanted = pod("p", { requests: { cpu: "1" } });
  cluster.assume(cluster.podInfo(wanted), "a");
  expect(cluster.nodes[0]!.requested.get("cpu")).toBe(1000);
  cluster.putPod({ ...wanted, spec: { ...wanted.spec, nodeName: "a" } });
  expect(cluster.nodes[0]!.requested.get("cpu")).toBe(1000);
  expect(cluster.forget("pod-p")).toEqual([]);
});

test("a running pod keeps its cached template unless its allocated resources differ from its requests", () => {
  const { cluster } = testState([node("a")]);
  const waiting = pod("p", { requests: { cpu: "1" } });
  cluster.assume(cluster.podInfo(waiting), "a");
  const holding = (cpu: string) => {
    const status = { name: "c", ready: true, restartCount: 0, image: "img:1", imageID: "" };
    const containerStatuses = [{ ...status, resources: { requests: { cpu } }, allocatedResources: { cpu } }];
    // The API shows new objects each time.
    return { ...pod("p", { requests: { cpu: "1" }, on: "a" }), status: { containerStatuses } };
  };
  expect(types(cluster.putPod(holding("1")))).toEqual(["assignedPodAdded"]);
  expect(cluster.putPod(holding("1"))).toEqual([]);
  expect(types(cluster.putPod(holding("2")))).toEqual(["assignedPodDeleted", "assignedPodAdded"]);
  expect(cluster.nodes[0]!.requested.get("cpu")).toBe(2000);
});

test("pods are kept while the Node object is missing", () => {
  const { cluster } = testState([], [pod("p", { on: "a", requests: { cpu: "1" } })]);
  expect(cluster.nodes).toEqual([]);
  cluster.putNode(node("a"));
  expect(cluster.nodes[0]!.requested.get("cpu")).toBe(1000);
  cluster.deleteNode("a");
  expect(cluster.nodes).toEqual([]);
  cluster.putNode(node("a"));
  expect(cluster.nodes[0]!.podCount).toBe(1);
});

test("a what-if evaluation leaves the cluster state unchanged", () => {
  const { cluster } = testState([node("a")], [pod("o", { on: "a", requests: { cpu: "1" } })]);
  const waiting = cluster.podInfo(pod("w", { requests: { cpu: "2" }, spec: { priority: 5 } }));
  cluster.nominate(waiting, "a");
  const [info] = cluster.nodes;
  const cpu = () => info!.requested.get("cpu");
  expect(cluster.afterNominated(5, info!, cpu)).toBe(3000);
  expect(cluster.afterNominated(6, info!, cpu)).toBe(1000);
  expect(cluster.withoutNomination(waiting, () => cluster.nominatedBefore(0, info!))).toEqual([]);
  expect([cpu(), cluster.nominatedBefore(0, info!)]).toEqual([1000, [waiting]]);
});

test.each(["1e16", "1e400"])("a request for %s CPUs causes no rounding error in the node's totals", (cpu) => {
  const { cluster } = testState([node("a")]);
  cluster.putPod(pod("usual", { requests: { cpu: "1200m" }, on: "a" }));
  cluster.putPod(pod("hostile", { requests: { cpu }, on: "a" }));
  cluster.deletePod("pod-hostile");
  expect(cluster.nodes[0]!.requested.get("cpu")).toBe(1200);
  expect(cluster.nodes[0]!.scored.get("cpu")).toBe(1200);
});
