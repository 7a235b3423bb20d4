/** The parts of a node run in processes of their own. A fault in one is unnoticed by clients of the others. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, obstacle } from "./harness.ts";
import { buildSelf, selfImage } from "./images.ts";

describe.skipIf(cannotRun(obstacle))("a part that fails", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await buildSelf(cluster);
    await cluster.must(["run", "web", `--image=${selfImage}`, "--image-pull-policy=IfNotPresent", "--", "hello"]);
    await cluster.must(["wait", "pod/web", "--for=condition=Ready", "--timeout=60s"]);
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  /** The process of a part, by its command line. */
  function processOf(part: string): number | undefined {
    const { pid } = cluster.agent!;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ").map(Number);
    return children.find((child) => readFileSync(`/proc/${child}/cmdline`, "utf8").endsWith(`\0part\0${part}\0`));
  }

  const containerId = () =>
    cluster.must(["get", "pod/web", "-o", "jsonpath={.status.containerStatuses[0].containerID}"]);

  for (const part of ["kubelet", "services"]) {
    test(`the process of ${part} is replaced; the API answers all the time, and pods keep running`, async () => {
      const before = { process: processOf(part), container: await containerId() };
      let isReplaced = false;
      const requests = (async () => {
        const codes = new Set<number>();
        while (!isReplaced) codes.add((await cluster.kubectl(["get", "--raw", "/readyz"])).code);
        return [...codes];
      })();
      process.kill(before.process!, "SIGKILL");
      await eventually("a new process", async () => ![undefined, before.process].includes(processOf(part)));
      await eventually(
        "exec into the pod",
        async () => (await cluster.kubectl(["exec", "web", "--", "/agent", "version"])).code === 0,
      );
      isReplaced = true;
      expect(await requests).toEqual([0]);
      expect(await containerId()).toBe(before.container);
      expect(await cluster.must(["get", "pod/web", "-o", "jsonpath={.status.containerStatuses[0].restartCount}"])).toBe(
        "0",
      );
    });
  }
});
