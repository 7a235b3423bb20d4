/** Tests static pods and resizing, with real containers and an agent that gets killed. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../support/eventually.ts";
import { testDirectory } from "../support/test-directory.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

const podOf = (name: string, container: object = {}) =>
  JSON.stringify({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name },
    spec: {
      terminationGracePeriodSeconds: 1,
      containers: [{ name: "app", image: busyboxImage, command: ["sleep", "3600"], ...container }],
    },
  });

describe.skipIf(cannotRun(skipReason))("pods on a node", () => {
  let cluster: Cluster;
  let manifests: string;
  const valueOf = (pod: string, path: string) => cluster.must(["get", "pod", pod, "-o", `jsonpath={${path}}`]);
  const untilReady = (pod: string) =>
    eventually(
      `${pod} is ready`,
      async () => (await cluster.kubectl(["wait", `pod/${pod}`, "--for=condition=Ready"])).code === 0,
    );

  beforeAll(async () => {
    manifests = testDirectory();
    cluster = new Cluster(["--node-name", "n1", "--pod-manifest-path", manifests]);
    await cluster.start();
    await importBusybox(cluster);
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  test("a static pod and an in-place resize survive an agent crash", async () => {
    const size = (cpu: string, memory: string) => ({
      resources: { requests: { cpu, memory }, limits: { cpu, memory } },
    });
    const resize = async (cpu: string, memory: string) => {
      const patch = JSON.stringify({ spec: { containers: [{ name: "app", ...size(cpu, memory) }] } });
      await cluster.must(["patch", "pod", "sized", "--subresource=resize", "-p", patch]);
      const inForce = () => valueOf("sized", ".status.containerStatuses[0].resources.limits.memory");
      await eventually("the new size", async () => (await inForce()) === memory);
      const files = "cpu.max memory.max cpu/cpu.cfs_quota_us memory/memory.limit_in_bytes";
      return cluster.must(["exec", "sized", "--", "sh", "-c", `cd /sys/fs/cgroup; cat ${files} | cut -d' ' -f1`]);
    };
    writeFileSync(join(manifests, "static.json"), podOf("static"));
    await eventually("a pod", async () => {
      return (await cluster.kubectl(["apply", "-f", "-"], { stdin: podOf("sized", size("200m", "32Mi")) })).code === 0;
    });
    await Promise.all([untilReady("static-n1"), untilReady("sized")]);
    const ids = () => cluster.must(["get", "pods", "-o", "jsonpath={..containerStatuses[0].containerID}"]);
    const before = await ids();
    expect(await resize("600m", "64Mi")).toBe(`60000\n${64 * 2 ** 20}\n`);

    await cluster.crash();
    await cluster.start();
    expect(await resize("300m", "48Mi")).toBe(`30000\n${48 * 2 ** 20}\n`);
    expect(await cluster.must(["exec", "static-n1", "--", "hostname"])).toBe("static-n1\n");
    expect(await ids()).toBe(before);

    rmSync(join(manifests, "static.json"));
    await cluster.must(["wait", "pod/static-n1", "--for=delete", "--timeout=60s"]);
  });
});
