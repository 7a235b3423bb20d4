/** Tests what Compose users see when a node is drained or dies. The containers are simulated. */
import { expect, test } from "bun:test";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { Cluster, skipReason } from "../e2e/harness.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";

const file = `name: shop
services:
  proxy:
    image: nginx
    shm_size: 64m
    volumes:
      - ./nginx.conf:/etc/nginx/nginx.conf:ro
      - ./certs:/certs
  app: { image: app, healthcheck: { test: "true" }, x-kubun: { node: m2 } }
`;

test.skipIf(cannotRun(skipReason))(
  "a pinned service is reported with its line in the Compose file, and a dead node's service is not healthy",
  async () => {
    using segment = new NetworkSegment(2);
    const [first, second] = segment.machines.map(({ name, inside }) => {
      const flags = ["--node-name", name, "--runtime", "simulated", "--disable", "proxy,dns,ingress"];
      return new Cluster(flags, { bind: "0.0.0.0", wrap: inside });
    });
    await using server = first!;
    await using worker = second!;
    await server.start();
    const token = (await server.cli(["token", "create", "--role", "worker"])).stdout.trim();
    await worker.join(segment.machines[0]!.address, token);
    await server.must(["wait", "--for=condition=Ready", "--timeout=90s", "node", "m1", "m2"]);

    const directory = testDirectory();
    const path = join(directory, "compose.yaml");
    mkdirSync(join(directory, "certs"));
    writeFileSync(join(directory, "nginx.conf"), "events {}");
    writeFileSync(path, file);
    const compose = (...words: string[]) => server.cli(["compose", "-f", path, ...words]);
    const status = async () => (await server.cli(["status", "-o", "yaml"])).stdout.replace(/\s+/g, " ");
    const reason = 'service "proxy" mounts ./certs from m1 (compose.yaml:8). Move the files';

    expect(await compose("up", "--wait")).toMatchObject({
      code: 0,
      stderr: expect.stringMatching(/compose.yaml:8: .*cannot move/),
    });
    const rejected = await server.cli(["drain", "m1"]);
    expect(rejected).toMatchObject({ code: 1, stderr: expect.stringContaining(reason) });
    expect(rejected.stdout + rejected.stderr).not.toMatch(/evicting|local storage/);
    expect(await server.cli(["drain", "m1", "--keep-volumes"])).toMatchObject({ code: 0 });
    await eventually("status names the line", async () => (await status()).includes("(compose.yaml:8)"), 120_000);

    await server.must(["uncordon", "m1"]);
    writeFileSync(path, file.replace("      - ./certs:/certs\n", ""));
    expect(await compose("up", "--wait", "--yes")).toMatchObject({ code: 0 });
    expect(await server.cli(["drain", "m1"])).toMatchObject({ code: 0 });
    await server.must(["uncordon", "m1"]);

    expect((await compose("ps", "app")).stdout).toContain("(healthy)");
    await worker.crash();
    await eventually("ps", async () => (await compose("ps", "app")).stdout.includes("Unknown: its node m2"), 120_000);
    expect(await compose("up", "--wait", "app")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("app: its node m2 is not responding"),
    });
    expect(await compose("down")).toMatchObject({
      code: 0,
      stderr: expect.stringContaining("may still be running on m2"),
    });
  },
);
