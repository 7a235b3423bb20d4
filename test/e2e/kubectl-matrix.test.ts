/**
 * Runs every kubectl command with the oldest and newest supported versions. Commands whose requests differ between
 * versions also run with every other installed version. KUBUN_KUBECTL_ALL=1 runs everything with all versions.
 */
import { afterAll, beforeAll, describe, test } from "bun:test";
import { Cluster, skipReason } from "./harness.ts";
import { importBusybox } from "./images.ts";
import { accessCases } from "./kubectl-cases/access.ts";
import { applyingCases } from "./kubectl-cases/applying.ts";
import { customResourceCases } from "./kubectl-cases/custom-resources.ts";
import { deletionCases } from "./kubectl-cases/deletion.ts";
import { nodeCases } from "./kubectl-cases/nodes.ts";
import { podCases } from "./kubectl-cases/pods.ts";
import { readingCases } from "./kubectl-cases/reading.ts";
import { rbacCases } from "./kubectl-cases/rbac.ts";
import { workloadCases } from "./kubectl-cases/workloads.ts";
import { writingCases } from "./kubectl-cases/writing.ts";
import { findKubectls, Kubectl, type KubectlCase } from "./kubectl-client.ts";
import { cannotRun } from "../support/skip.ts";

const promised = [37, 36, 32];

const { found, absent } = skipReason === undefined ? await findKubectls() : { found: [], absent: "" };
if (skipReason === undefined) {
  console.log(
    `kubectl tested: ${found.map(({ label }) => label).join(", ")}; not on this machine: ${absent || "none"}`,
  );
}

/** These cases create their own objects, so they run in parallel. */
const cases: readonly KubectlCase[] = [
  ...podCases,
  ...workloadCases,
  ...readingCases,
  ...writingCases,
  ...applyingCases,
  ...accessCases,
  ...rbacCases,
  ...deletionCases,
  ...customResourceCases,
];

describe.skipIf(cannotRun(skipReason))("kubectl matrix", () => {
  let cluster: Cluster;
  const clients = new Map<number, Kubectl>();

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await importBusybox(cluster);
    for (const version of found) clients.set(version.minor, new Kubectl(cluster, version));
    await Promise.all([...clients.values()].map((each) => each.prepare()));
  });

  afterAll(async () => {
    for (const each of clients.values()) each[Symbol.dispose]();
    await cluster?.[Symbol.asyncDispose]();
  });

  for (const version of found) {
    describe(`kubectl ${version.label}`, () => {
      for (const { name, run } of fitting(cases, version.minor)) {
        test.concurrent(name, () => run(clients.get(version.minor)!));
      }
    });
  }

  // These cases modify the only node, so they run sequentially.
  for (const version of found) {
    describe(`kubectl ${version.label} and the node`, () => {
      for (const { name, run } of fitting(nodeCases, version.minor)) {
        test(name, () => run(clients.get(version.minor)!));
      }
    });
  }
});

function fitting(list: readonly KubectlCase[], minor: number): readonly KubectlCase[] {
  const isWhole = promised.includes(minor) || process.env.KUBUN_KUBECTL_ALL === "1";
  return list.filter(({ since = 0, differs = false }) => since <= minor && (isWhole || differs));
}
