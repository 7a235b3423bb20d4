/** A server that has run out of API connections must say so, and the remedy must work. */
import { expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:tls";
import type { Problem } from "#api/problems/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";

/** An open file limit of 400 allows exactly this many. */
const connectionCount = 100;

test.skipIf(cannotRun(skipReason))(
  "reaching the API connection limit is reported, and a higher open file limit fixes it",
  async () => {
    let filesMax = 400;
    const wrap = (command: readonly string[]) => ["prlimit", `--nofile=${filesMax}`, ...command];
    await using cluster = new Cluster(["--runtime", "simulated", "--disable", "proxy,dns"], { wrap });
    await cluster.start();
    const problems = async () => {
      const { stdout } = await cluster.cli(["status", "-o", "json", "--data-dir", cluster.dataDirectory]);
      return (JSON.parse(stdout) as { problems: Problem[] }).problems.filter(({ code }) => code.startsWith("Api"));
    };
    expect(await problems()).toEqual([]);

    const credentials = await credentialsOf(cluster);
    using _first = await holdConnections(credentials);
    const [full] = await eventually("the limit is reported", async () => {
      const found = (await problems()).filter(({ code }) => code === "ApiConnectionsFull");
      return found.length > 0 && found;
    });
    expect(JSON.stringify(full)).toContain("of its 100 connections are in use; the agent's open file limit");

    await cluster.stop();
    filesMax = 4_000;
    await cluster.start();
    using _second = await holdConnections(credentials);
    expect(await problems()).toEqual([]);
  },
);

async function credentialsOf(cluster: Cluster): Promise<{ cert: string; key: string }> {
  const { users } = JSON.parse(await cluster.must(["config", "view", "--raw", "-o", "json"]));
  return { cert: atob(users[0].user["client-certificate-data"]), key: atob(users[0].user["client-key-data"]) };
}

async function holdConnections(credentials: { cert: string; key: string }): Promise<Disposable> {
  const stack = new DisposableStack();
  for (let index = 0; index < connectionCount; index++) {
    const socket = connect({ host: "127.0.0.1", port: 6443, rejectUnauthorized: false, ...credentials });
    stack.defer(() => void socket.destroy());
    socket.on("error", () => undefined).write("GET /version HTTP/1.1\r\nhost: kubernetes\r\n\r\n");
    await Promise.race([once(socket, "data"), once(socket, "close")]).catch(() => undefined);
  }
  return stack;
}
