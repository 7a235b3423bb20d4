/** A node's components run in separate processes. A crash in one must not affect clients of the others. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import type { StatusReport } from "#features/health/cli/status.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason, request } from "./harness.ts";
import { buildAgentImage, selfImage } from "./images.ts";

describe.skipIf(cannotRun(skipReason))("a failing component", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await buildAgentImage(cluster);
    await cluster.must(["run", "web", `--image=${selfImage}`, "--image-pull-policy=IfNotPresent", "--", "hello"]);
    await cluster.must(["wait", "pod/web", "--for=condition=Ready", "--timeout=60s"]);
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  /** Finds a component's process by its command line. */
  function processOf(part: string): number | undefined {
    const { pid } = cluster.agent!;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ").map(Number);
    return children.find((child) => readFileSync(`/proc/${child}/cmdline`, "utf8").endsWith(`\0part\0${part}\0`));
  }

  const containerId = () =>
    cluster.must(["get", "pod/web", "-o", "jsonpath={.status.containerStatuses[0].containerID}"]);

  for (const part of ["kubelet", "services"]) {
    test(`the process of ${part} is replaced; the API stays available, and pods keep running`, async () => {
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

  test("an HTTP proxy whose port is taken is reported as a problem in the status, until the port is free", async () => {
    const problems = async () => {
      const { stdout } = await cluster.cli(["status", "-o", "json"]);
      return (JSON.parse(stdout) as StatusReport).problems.filter(({ code }) => code === "PortUnavailable");
    };
    await cluster.must(["expose", "pod/web", "--port=8080"]);
    {
      using _otherServer = Bun.listen({ hostname: "127.0.0.1", port: 80, socket: { data() {} } });
      await cluster.must(["create", "ingress", "web", "--rule=/*=web:8080"]);
      await eventually("the problem", async () => (await problems()).length > 0);
      expect(await problems()).toMatchObject([
        {
          parameters: { component: "http-proxy" },
          detail: expect.stringContaining("127.0.0.1:80: the port is taken by"),
        },
      ]);
      expect(await cluster.cli(["status"])).toMatchObject({
        code: 1,
        stdout: expect.not.stringContaining("No problems"),
      });
    }
    await eventually("an answer", () => request("http://127.0.0.1/").then(Boolean, () => false));
    await eventually("no problem", async () => (await problems()).length === 0);
  });
});
