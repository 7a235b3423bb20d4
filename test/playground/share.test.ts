import { expect, test } from "bun:test";
import { HeadlessLearner } from "./headless.ts";

const objects = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: { name: high }
value: 10
---
apiVersion: v1
kind: Pod
metadata: { name: bare, finalizers: [example.com/keep] }
spec:
  priorityClassName: high
  containers: [{ name: web, image: nginx }]
  volumes: [{ name: data, persistentVolumeClaim: { claimName: data } }]
---
apiVersion: v1
kind: Pod
metadata: { name: pinned }
spec: { nodeName: node-2, containers: [{ name: web, image: nginx }] }
---
apiVersion: example.com/v1
kind: Website
metadata: { name: empty }
`;

test("a link carries all that the learner made, and it works again", async () => {
  await using first = await HeadlessLearner.open({ lesson: "controller", files: { "a.yaml": objects } });
  await first.type(`kubectl apply -f a.yaml && kubectl create namespace team && kubectl create configmap empty &&
    kubectl create serviceaccount robot -n team && kubectl label node node-2 disk=ssd && kubectl cordon node-3 &&
    kubectl label namespace default tier=gold && kubectl label serviceaccount default -n team a=b`);
  await first.press("skipMinute");
  const { omissions, ...shared } = await first.session.share();

  await using second = await HeadlessLearner.open({ lesson: "controller", ...shared });
  await second.press("skipMinute");
  expect(second.output).toBe("");
  expect(await second.type("kubectl get pods -o wide")).toMatch(/bare .*Running.*\npinned .*Running.*node-2/);
  expect(await second.type("kubectl get pod bare -o yaml")).toContain("example.com/keep");
  expect(await second.type("kubectl get nodes --show-labels")).toMatch(/node-2.*disk=ssd.*\nnode-3.*Disabled/);
  expect(await second.type("kubectl get namespaces -l tier=gold")).toContain("default");
  await second.type("kubectl get serviceaccount robot -n team && kubectl get configmap/empty website/empty");
  expect(shared.objects).toHaveLength(13);
  expect(omissions).toEqual([{ type: "contents", name: "PersistentVolumeClaim default/data" }]);
});

test("a link names what it cannot carry, and leaves out the taints of a node that is off", async () => {
  await using first = await HeadlessLearner.open({ lesson: "controller" });
  await first.type("node controller.js; kubectl apply -f website.yaml; kubectl label node node-3 a=b");
  await first.reach(1);
  await first.type("kubectl label node node-2 kubernetes.io/os-");
  await first.pressPower("node-3");
  await first.press("skipMinute");
  const { omissions, objects: shared } = await first.session.share();
  expect(JSON.stringify(shared)).not.toContain("unreachable");
  expect(omissions).toContainEqual({ type: "owned", name: "Deployment default/blog" });
  expect(omissions).toContainEqual({ type: "removal", name: "Node node-2 (kubernetes.io/os)" });
  expect(omissions).toContainEqual({ type: "outage", name: "node-3" });
});

test("a new cluster has nothing to share", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "free-play" });
  await learner.press("addNode");
  await learner.press("skipMinute");
  expect(await learner.session.share()).toEqual({ objects: [], nodeCount: 4, omissions: [] });
});

test("a link carries an object whose field manager the learner has named", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "free-play" });
  await learner.type("kubectl create configmap mine --from-literal a=b --field-manager my-tool");
  expect((await learner.session.share()).objects).toMatchObject([{ metadata: { name: "mine" } }]);
});
