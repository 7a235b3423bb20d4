import { expect, test } from "bun:test";
import { createInMemoryKubeletHost, testMachine } from "#node/kubelet/memory-host.ts";
import type { ContainerConfig } from "#node/runtime/index.ts";
import { startKubelet } from "./harness.ts";

const mebibyte = 2 ** 20;
const hugePages = [
  { pageBytes: 2 * mebibyte, bytes: 64 * mebibyte },
  { pageBytes: 1024 * mebibyte, bytes: 0 },
];
const app = (limits: Record<string, string>) => ({
  name: "app",
  image: "busybox:1.36",
  resources: { limits },
  volumeMounts: [{ name: "pages", mountPath: "/pages" }],
});
const volumes = [{ name: "pages", emptyDir: { medium: "HugePages" } }];

test("pods get only the huge pages that they request", async () => {
  const host = createInMemoryKubeletHost({ machine: { ...testMachine, memoryBytes: 1024 * mebibyte, hugePages } });
  const mounted: object[] = [];
  host.mountTmpfs = async (_path, options) => mounted.push(options) > 0;
  const limits: unknown[] = [];
  const script = ({ resources }: ContainerConfig) => {
    limits.push(resources.hugePages);
    return {};
  };
  await using node = await startKubelet({ host, simulation: { script } });
  expect(node.kubelet.node?.status?.allocatable).toMatchObject({
    "hugepages-2Mi": "64Mi",
    "hugepages-1Gi": "0",
    memory: `${1024 - 100 - 64}Mi`,
  });

  const containers = [app({ memory: "10Mi", "hugepages-2Mi": "40Mi" })];
  await node.createPod("database", { containers, volumes });
  await node.untilPhase("database", "Running");
  await node.createPod("plain", {});
  await node.untilPhase("plain", "Running");
  expect(limits).toEqual([40, 0].map((each) => [{ pageBytes: 2 * mebibyte, bytes: each * mebibyte }]));
  expect(mounted).toEqual([{ sizeBytes: 0, pageBytes: 2 * mebibyte }]);

  await node.createPod("second", { containers, volumes });
  expect((await node.untilPhase("second", "Failed")).status?.reason).toBe("OutOfhugepages-2Mi");
  await node.createPod("without", { volumes });
  await node.eventually(async () => (await node.events("without")).some((each) => each.includes("needs a limit of")));
});
