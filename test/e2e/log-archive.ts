import { expect } from "bun:test";
import { readdirSync } from "node:fs";
import { dataPaths } from "#app/index.ts";
import { eventually } from "../support/eventually.ts";
import type { Cluster } from "./harness.ts";

/** Each runtime stores logs in its own way, so each runtime's test calls this. */
export async function expectLogToOutlivePod(cluster: Cluster, image: string): Promise<void> {
  await cluster.must(["create", "namespace", "archived"]);
  const must = (...args: string[]) => cluster.must(["--namespace=archived", ...args]);
  await eventually("the namespace has a service account", () => must("get", "serviceaccount/default"));
  await must(
    "run",
    "report",
    `--image=${image}`,
    "--restart=Never",
    "--",
    "sh",
    "-c",
    "echo out; echo err >&2; exit 3",
  );
  await must("wait", "pod/report", "--for=jsonpath={.status.phase}=Failed", "--timeout=100s");
  await must("delete", "pod/report");
  const uid = await must("get", "namespace/archived", "--output=jsonpath={.metadata.uid}");
  const { logArchive } = dataPaths(cluster.dataDirectory);
  await eventually("the log is archived", async () => readdirSync(logArchive).includes(uid));

  const { stdout, stderr } = await cluster.cli(["logs", "report", "--namespace=archived", "--history"]);
  expect(stdout.match(/\b(out|err)$/gm)?.toSorted()).toEqual(["err", "out"]);
  expect(stdout + stderr).toContain("code 3");
}
