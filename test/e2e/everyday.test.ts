/** A newcomer's day: from an image to an address with HTTPS, and the commands that look at it and change it. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { askHost } from "../../src/cli/deploy/https.ts";
import { eventually } from "../support/eventually.ts";
import { testFolder } from "../support/test-folder.ts";
import { agentPath, Cluster, obstacle, run } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

describe.skipIf(obstacle !== undefined)("everyday commands", () => {
  const scratch = testFolder();
  const kubeconfig = join(scratch, "written.kubeconfig");
  let cluster: Cluster;
  let deployed: string;

  const server = 'trap "exit 0" TERM; echo $GREETING > /tmp/index.html; httpd -p 8080 -h /tmp; sleep 100000 & wait';
  const deployShop = (...flags: string[]) =>
    must("deploy", "shop", "--image", busyboxImage, "--port", "8080", ...flags, "--", "sh", "-c", server);

  beforeAll(async () => {
    cluster = new Cluster(["--node-name", "n1", "--write-kubeconfig", kubeconfig, "--https-port", "8443"]);
    await cluster.start();
    await importBusybox(cluster);
    deployed = await deployShop("-e", "GREETING=hello");
  }, 120_000);

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  }, 60_000);

  const cli = (...args: string[]) => run([agentPath, ...args], { env: { KUBECONFIG: kubeconfig } });

  /** Standard output of a command that must succeed. */
  async function must(...args: string[]): Promise<string> {
    const { code, stderr, stdout } = await cli(...args);
    if (code !== 0) throw new Error(`agent ${args.join(" ")}: code ${code}\n${stderr}${stdout}`);
    return stdout;
  }

  describe("deploy", () => {
    test("ends with the commands that reach the application", async () => {
      expect(deployed).toEndWith(
        "Next:\n  agent certs ingress-ca > kubun-ca.crt\n  curl --cacert kubun-ca.crt https://shop.localhost:8443/\n",
      );
      const target = { address: "127.0.0.1", port: 8443, host: "shop.localhost" };
      await eventually("the host answers", async () => {
        const { stdout: ca } = await cli("certs", "ingress-ca");
        return (await askHost({ ...target, ca }, AbortSignal.timeout(10_000)).catch(() => 0)) === 200;
      });
    });

    test("the same command changes nothing", async () => {
      expect((await deployShop("-e", "GREETING=hello", "--no-wait")).match(/ unchanged\n/g)).toHaveLength(3);
    });

    test("explains a crash with the last output, status agrees, and a repaired version ends the problem", async () => {
      const flags = ["deploy", "worker", "--image", busyboxImage];
      const failed = await cli(...flags, "--port", "80", "--", "sh", "-c", "echo no database; exit 3");
      expect(failed).toMatchObject({ code: 1, stderr: expect.stringMatching(/exit code 3[^]*\n {2}no database\n/) });
      await eventually("status names the crash", async () => {
        const { code, stdout } = await cli("status");
        return code === 1 && stdout.includes("CRITICAL  Deployment default/worker");
      });
      const repaired = await must(...flags, "--port", "8080", "--internal", "-v", "/data", "--", "sh", "-c", server);
      expect(repaired).toContain("ingress.networking.k8s.io/worker deleted");
      await eventually("no problems", async () => (await cli("status")).code === 0);
      await must("delete", "deploy,svc", "worker");
    }, 120_000);

    test("does not take over objects of others", async () => {
      const { stderr } = await cli("deploy", "kubernetes", "--image", busyboxImage, "--port", "80");
      expect(stderr).toContain('service/kubernetes exists, and "agent deploy" has not made it');
      expect((await cli("get", "deploy/kubernetes")).stderr).toContain("NotFound");
    });
  });

  test("commands find the node of the kubeconfig that --write-kubeconfig wrote", async () => {
    expect(JSON.parse((await cli("status", "-o", "json")).stdout).node.dataDirectory).toBe(cluster.dataDirectory);
    expect(await must("image", "list")).toContain(busyboxImage);
  });
});
