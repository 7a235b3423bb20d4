/**
 * Runs programs built on third-party client libraries. Each prints `ok <check>` or `FAIL <check>: <reason>` per check.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { builtGoBinary } from "#scripts/go-binaries.ts";
import { installedPythonPackages } from "#scripts/python-packages.ts";
import { Cluster, skipReason, run } from "./harness.ts";
import { importBusybox } from "./images.ts";
import { cannotRun } from "../support/skip.ts";

const clientGo = skipReason ? undefined : builtGoBinary("client-go");
const node = Bun.which("node");
const python = skipReason ? undefined : installedPythonPackages("clients");

let cluster: Cluster;

describe.skipIf(cannotRun(skipReason))("clients", () => {
  beforeAll(async () => {
    cluster = new Cluster(["--runtime", "simulated"]);
    await cluster.start();
  });

  afterAll(async () => {
    await cluster[Symbol.asyncDispose]();
  });

  test.skipIf(cannotRun(skipReason, !clientGo && "the program client-go is not built"))("client-go works", () =>
    judge([clientGo!]),
  );
  test.skipIf(cannotRun(!node && "node is not installed"))("client-node works", () =>
    judge([node!, join(import.meta.dir, "../clients/client-node.mjs")]),
  );
});

describe.skipIf(cannotRun(skipReason, !python && "the clients in Python are not installed"))("python", () => {
  const directory = join(import.meta.dir, "../clients");

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await importBusybox(cluster);
    await cluster.must(["apply", "-f", join(directory, "target.yaml")]);
    await cluster.must(["wait", "pod/target", "--for=condition=Ready", "--timeout=50s"]);
  });

  afterAll(async () => {
    await cluster[Symbol.asyncDispose]();
  });

  test.concurrent.each(["kubernetes", "kubernetes_asyncio", "kr8s", "lightkube", "kopf"])(
    "the %s library works against the cluster",
    async (library) => {
      const env = { PYTHONPATH: python!, PYTHONPYCACHEPREFIX: join(python!, "compiled") };
      await judge(["python3", join(directory, "python", `with_${library}.py`)], env);
    },
  );
});

async function judge(command: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<void> {
  const { code, stdout, stderr } = await run(command, {
    env: { KUBECONFIG: cluster.kubeconfig, ...env },
    timeoutMs: 290_000,
  });
  const lines = stdout.trim().split("\n");
  const failures = lines.filter((line) => !line.startsWith("ok "));
  expect({ code, failures, stderr: code === 0 ? "" : stderr }).toEqual({ code: 0, failures: [], stderr: "" });
}
