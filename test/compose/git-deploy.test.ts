/** Runs examples/git-deploy.yaml with Debian's Buildah and Git. */
import { expect, test } from "bun:test";
import { copyFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { cachedTool } from "#scripts/tools.ts";
import { agentPath, Cluster, skipReason } from "../e2e/harness.ts";
import { busyboxTar } from "../e2e/images.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { askProxy } from "./project.ts";

const composeFile = `services:
  web:
    build: .
    restart: always
    init: true
    x-kubun: { host: shop.localhost }`;

test.skipIf(cannotRun(skipReason, noTool("builder")))(
  "a push updates the site, and a failed build leaves it running and raises an alert",
  async () => {
    const directory = testDirectory();
    const repository = join(directory, "site");
    const git = (...words: string[]) =>
      mustRun(["git", "-C", repository, "-c", "user.name=a", "-c", "user.email=a@example.com", ...words]);
    await Bun.write(join(repository, "compose.yaml"), composeFile);
    await Bun.write(join(repository, "root.tar"), await busyboxTar());
    await git("init", "-b", "main");
    async function push(command: string): Promise<void> {
      await Bun.write(
        join(repository, "Dockerfile"),
        `FROM scratch\nADD root.tar /\nRUN ${command} > /home/index.html\nCMD ["httpd", "-f", "-h", "/home"]`,
      );
      await git("add", ".");
      await git("commit", "-m", command);
    }
    await push("echo one");
    const daemon = Bun.spawn(["git", "daemon", "--export-all", `--base-path=${directory}`], { stderr: "ignore" });
    using _daemon = { [Symbol.dispose]: () => daemon.kill() };
    const alerts: string[] = [];
    using receiver = Bun.serve({
      port: 0,
      fetch: async (request) => new Response(String(alerts.push(await request.text()))),
    });

    await using cluster = new Cluster();
    await cluster.start();
    const image = join(directory, "image.tar");
    await Bun.write(join(directory, "etc/passwd"), "root:x:0:0:root:/root:/bin/sh\n");
    await mustRun([
      "tar",
      "-cf",
      image,
      "-C",
      resolve(cachedTool("builder")!, "../../.."),
      ".",
      "-C",
      directory,
      "./etc/passwd",
    ]);
    await mustRun([
      agentPath,
      "image",
      "import",
      image,
      "--name",
      "debian:trixie-slim",
      "--data-dir",
      cluster.dataDirectory,
    ]);
    copyFileSync(agentPath, join(directory, "agent"));
    const address = await cluster.must(["get", "nodes", "-o", "jsonpath={.items[0].status.addresses[0].address}"]);
    const manifest = (await Bun.file("examples/git-deploy.yaml").text())
      .replace("https://git.example.com/me/site.git", `git://${address}/site`)
      .replace('POLL_SECONDS: "30"', 'POLL_SECONDS: "1"')
      .replace("path: /usr/local/bin/agent", `path: ${directory}/agent`);
    await cluster.must(["apply", "-f", "-"], { stdin: manifest });
    expect(
      await cluster.cli(["alert", "add", "test", `http://127.0.0.1:${receiver.port}/`, "--format", "slack"]),
    ).toMatchObject({ code: 0 });

    const untilServed = (text: string) =>
      eventually(
        `the site says ${text}`,
        async () =>
          (await askProxy("https://shop.localhost/")) === `${text} 200` ||
          Promise.reject(
            new Error(
              (await cluster.cli(["logs", "-n", "shop-deployer", "deploy/deployer"])).stdout +
                (await cluster.cli(["status"])).stdout,
            ),
          ),
        60_000,
        3000,
      );
    await untilServed("one");
    const asDeployer = ["--as", "system:serviceaccount:shop-deployer:deployer"];
    await expect(cluster.must(["get", "secrets", "-n", "default", ...asDeployer])).rejects.toThrow("forbidden");

    await push("false");
    const failure = `the build of ${(await git("rev-parse", "HEAD")).trim()} failed`;
    await eventually("the alert", async () => alerts.some((each) => each.includes("deployer")), 400_000, 1000);
    expect(
      (await cluster.cli(["status"])).stdout + (await cluster.must(["get", "events", "-n", "shop-deployer"])),
    ).toContain(failure);
    expect(await askProxy("https://shop.localhost/")).toBe("one 200");

    await push("echo two");
    await untilServed("two");
    await cluster.must([
      "wait",
      "-n",
      "shop-deployer",
      "deploy/deployer",
      "--for=condition=Available",
      "--timeout=60s",
    ]);
    expect((await cluster.cli(["compose", "-p", "shop", "history"])).stdout).toMatch(/Succeeded.*echo two/);
  },
);
