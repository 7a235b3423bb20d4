/** Tests the providers with real executables and servers. The `local` provider has an end-to-end test. */
import { expect, test } from "bun:test";
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { NodePoolSpec } from "#features/autoscaler/api/index.ts";
import { createProviders } from "#features/autoscaler/controllers/providers/index.ts";
import {
  failIfVolumesScript,
  runProviderCommand,
  startScript,
  stopScript,
} from "#features/autoscaler/controllers/providers/join.ts";
import { until } from "../support/eventually.ts";
import { testDirectory } from "../support/test-directory.ts";
import { machine, pool } from "./objects.ts";

const { signal } = new AbortController();
const joining = "join 192.0.2.1:6443 --role worker --node-name m --taint gpu=:NoSchedule";

function start(provider: NodePoolSpec["provider"], script = "") {
  const directory = testDirectory();
  const program = join(directory, "cloud");
  writeFileSync(program, `#!/bin/sh\n${script}`);
  chmodSync(program, 0o755);
  return {
    directory,
    program,
    ...createProviders({ directory, server: "192.0.2.1:6443", agentCommand: [] }),
    poolMachine: {
      pool: pool("p", { provider, taints: [{ key: "gpu", effect: "NoSchedule" }] }),
      machine: machine("m"),
    },
    read: (name: string) => readFileSync(join(directory, name), "utf8"),
  };
}

test("a command gets the token in its environment, and its final output becomes the error", async () => {
  const script = `[ $1 = create ] || { echo no such machine >&2; exit 3; }; echo "$* $KUBUN_TOKEN $KUBUN_ARGUMENTS" >"$0.out"`;
  const cloud = start({ command: { name: "cloud", args: ["large"] } }, script);
  await cloud.create(cloud.poolMachine, "secret", signal);
  expect(cloud.read("cloud.out")).toBe(`create m large secret ${joining}\n`);
  await expect(cloud.delete(cloud.poolMachine, signal)).rejects.toThrow("no such machine");
});

test("a command that hangs is killed", async () => {
  const cloud = start({ command: { name: "cloud" } }, `touch "$0.out"; exec sleep 600`);
  const limit = new AbortController();
  const creating = cloud.create(cloud.poolMachine, "secret", limit.signal);
  await until(() => existsSync(join(cloud.directory, "cloud.out")));
  limit.abort();
  await expect(creating).rejects.toThrow("SIGKILL");
});

test("a webhook gets JSON and the bearer token, and no redirect is followed", async () => {
  const received: unknown[] = [];
  const answers = [new Response(), new Response("quota", { status: 403 }), Response.redirect("/elsewhere", 307)];
  await using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      received.push([request.headers.get("authorization"), await request.json()]);
      return answers.shift()!;
    },
  });
  const cloud = start({ webhook: { url: server.url.href, tokenFile: "token" } });
  writeFileSync(join(cloud.directory, "token"), "key\n");
  await cloud.create(cloud.poolMachine, "secret", signal);
  await expect(cloud.delete(cloud.poolMachine, signal)).rejects.toThrow("returned 403: quota");
  await expect(cloud.delete(cloud.poolMachine, signal)).rejects.toThrow();
  expect(received).toHaveLength(3);
  expect(received.slice(0, 2)).toEqual([
    ["Bearer key", { action: "create", pool: "p", name: "m", token: "secret", arguments: joining.split(" ") }],
    ["Bearer key", { action: "delete", pool: "p", name: "m" }],
  ]);
});

test("the provisioning scripts start one agent idempotently, and remove it", async () => {
  const script = `echo "$1 $KUBUN_TOKEN" >>"$0.out"; [ $1 = join ] || exec rm -r data; mkdir data; touch data/node.json; echo is ready; exec sleep 600`;
  const { directory, program, read } = start({ local: {} }, script);
  const agent = { agent: [program], directory: join(directory, "it's here") };
  const starting = startScript(agent, ["join"], "secret");
  await runProviderCommand(["sh", "-e"], { input: starting + starting + stopScript(agent) + stopScript(agent) });
  expect([read("cloud.out"), existsSync(agent.directory)]).toEqual(["join secret\nreset \n", false]);
});

test.each(["volumes", "snapshots"])("a machine with files in its directory of %s is not wiped", async (kind) => {
  const { directory, program } = start({ local: {} }, "rm -r data");
  const agent = { agent: [program], directory: join(directory, "it's here") };
  const data = join(agent.directory, "data/kubelet", kind, "pvc-1");
  mkdirSync(data, { recursive: true });
  const input = failIfVolumesScript(agent) + stopScript(agent);
  await expect(runProviderCommand(["sh", "-e"], { input })).rejects.toThrow(`${kind}; move or delete it`);
  rmSync(data, { recursive: true });
  await runProviderCommand(["sh", "-e"], { input });
  expect(existsSync(agent.directory)).toBe(false);
});

test("if the agent exits, the start fails with its final output", async () => {
  const { directory, program } = start({ local: {} }, "echo the token has expired; exit 1");
  const input = startScript({ agent: [program], directory: join(directory, "m") }, ["join"], "secret");
  await expect(runProviderCommand(["sh", "-e"], { input })).rejects.toThrow("the token has expired");
});

test("a machine's directory is retained if agent reset leaves files in it", async () => {
  const { directory, program } = start({ local: {} }, "rm data/node.json");
  const agent = { agent: [program], directory: join(directory, "machine") };
  mkdirSync(join(agent.directory, "data/backups"), { recursive: true });
  writeFileSync(join(agent.directory, "data/node.json"), "{}");
  await runProviderCommand(["sh", "-e"], { input: stopScript(agent) });
  expect(readdirSync(join(agent.directory, "data"))).toEqual(["backups"]);
});
