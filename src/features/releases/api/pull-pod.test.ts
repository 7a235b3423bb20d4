import { expect, mock, test } from "bun:test";
import { forbidden, imageInspectedReason } from "#api/index.ts";
import { pullOnNode, type PullOptions } from "./pull-pod.ts";

const digest = `sha256:${"a".repeat(64)}`;
const waiting = (reason: string, message?: string) => ({
  status: { containerStatuses: [{ state: { waiting: { reason, message } } }] },
});
const inspected = (description: object) => waiting(imageInspectedReason, JSON.stringify(description));

/** Each attempt's pod has the next of `states`, or else the last one. */
async function pull(states: (object | undefined)[], reasons: string[] = [], options: PullOptions = {}) {
  let elapsedMs = 0;
  const clock = {
    now: () => 1e6 + elapsedMs,
    after(ms: number, callback: () => void) {
      elapsedMs += ms;
      queueMicrotask(callback);
    },
  };
  const created: { spec: object }[] = [];
  const metadata = { name: "pull-1", uid: "1" };
  const client = {
    async create(_: unknown, pod: { spec: object }) {
      if (states[0] instanceof Error) throw states[0];
      created.push(pod);
      return { metadata };
    },
    async get() {
      const state = states[created.length - 1] ?? states.at(-1);
      return state && { metadata, spec: {}, ...state };
    },
    list: async (_: unknown, { fieldSelector }: { fieldSelector: string }) => ({
      items:
        fieldSelector === "involvedObject.uid=1"
          ? reasons.map((reason) => ({ reason, message: `event ${reason}` }))
          : [],
    }),
    delete: mock(async (_: unknown, name: object) => expect(name).toEqual({ namespace: "shop", name: "pull-1" })),
  };
  const context = { client, clock, namespace: "shop", application: "app", signal: new AbortController().signal };
  const outcome = await pullOnNode(context as never, "web:1", options)
    .then(JSON.stringify, String)
    .then((text) => `${Math.floor(elapsedMs / 1000)} s, ${created.length} pods: ${text}`);
  expect(client.delete).toHaveBeenCalledTimes(created.length);
  return { outcome, created };
}

test.each<[string, ...Parameters<typeof pull>]>([
  ["is inspected", [inspected({ digest, mayBeLocal: true })]],
  ["runs on upstream's kubelet", [{ status: { containerStatuses: [{ imageID: "web@sha256:1" }] } }]],
  ["cannot get its image", [waiting("ErrImagePull", "not found")]],
  ["cannot get a loaded image", [waiting("ErrImagePull", "not found")], [], { isLoaded: true }],
  ["gets a loaded image", [inspected({})], [], { isLoaded: true }],
  ["fails for another reason", [waiting("CreateContainerError", "no runtime")]],
  ["fails without a message", [waiting("ErrImagePull")]],
  ["is rejected by its node", [{ status: { phase: "Failed", message: "out of pods" } }]],
  ["is forbidden", [forbidden({ group: "", resource: "pods" }, "pull", "quota")]],
  ["cannot be sent", [new Error("offline")]],
  [
    "is unschedulable",
    [{ status: { conditions: [{ type: "PodScheduled", reason: "Unschedulable", message: "no nodes" }] } }],
  ],
  ["is ignored by the scheduler", [{}]],
  ["gets no sandbox", [{}], ["Scheduled", "FailedCreatePodSandBox"]],
  ["pulls forever", [{}], ["FailedCreatePodSandBox", "Pulling"]],
  ["is created forever", [waiting("ContainerCreating")]],
  ["loses its node", [{}], ["Pulling", "NodeNotReady"]],
  ["meets two silent nodes", [{ spec: { nodeName: "m1" } }, { spec: { nodeName: "m2" } }]],
  ["is evicted once", [{ metadata: { deletionTimestamp: "now" } }, inspected({})]],
  ["disappears", [undefined]],
])("a pull whose pod %s", async (_, ...[states, reasons, options]) => {
  expect((await pull(states, reasons, options)).outcome).toMatchSnapshot();
});

test.each([`x${digest}`, `${digest}x`])("the malformed digest %s is not passed on", async (digest) => {
  expect((await pull([inspected({ digest })])).outcome).not.toContain('"digest":');
});

test("the pod has no privileges, and prefers a node only until that is lost", async () => {
  const { created } = await pull([undefined], [], { preferredNode: "m1" });
  expect(created[0]).toMatchSnapshot();
  expect(created[1]?.spec).toEqual({ ...created[0]?.spec, affinity: {} });
});

test.each([
  [undefined, "Never"],
  ["Always", "Always"],
] as const)("the pod follows the workload, with the policy %p", async (policy, imagePullPolicy) => {
  const placement = {
    affinity: { nodeAffinity: {} },
    nodeSelector: { a: "b" },
    imagePullSecrets: [{ name: "login" }],
    serviceAccountName: "app",
  };
  const resources = { limits: { cpu: "1" } };
  const { created } = await pull([inspected({})], [], {
    policy,
    podSpec: { ...placement, containers: [{ name: "web", imagePullPolicy: "Never", resources }] },
  });
  expect(created).toMatchObject([{ spec: { ...placement, containers: [{ imagePullPolicy, resources }] } }]);
});
