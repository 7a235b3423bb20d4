/** Makes all mistakes of the corpus at once on a real node, reads `agent status`, and follows its advice. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { isConditionTrue } from "#api/index.ts";
import type { ProblemText, RootCauseProblem } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { Cluster, skipReason } from "../harness.ts";
import { importBusybox } from "../images.ts";
import { mistakes } from "./corpus.ts";

type Reported = RootCauseProblem & ProblemText;

const rows = Object.entries(mistakes);
const timeoutMs = 180_000;
const pollMs = 2000;

/** A busy node can be slow to start a pod, and the problems that say only this blame nothing. */
const isDelay = ({ code, detail }: Reported) => ["PodNotStarted", "PodNotReady"].includes(code) && !detail;
const textOf = ({ what, detail, remedy }: Reported) => `${what} ${detail} ${remedy}`;
const works = ({ status }: Pod) => status?.phase === "Succeeded" || isConditionTrue(status?.conditions, "Ready");

describe.skipIf(cannotRun(skipReason))("beginners' mistakes", () => {
  let cluster: Cluster;
  /** By namespace: the root problems of each status before the remedy, and what was still wrong after it. */
  const reports = new Map(rows.map(([namespace]) => [namespace, [] as Reported[][]]));
  const leftovers = new Map<string, readonly string[]>();

  beforeAll(async () => {
    cluster = new Cluster(["--node-name", "n1"]);
    await cluster.start();
    await importBusybox(cluster);

    await apply(
      rows.map(([name, { namespaceLabels: labels }]) => ({
        apiVersion: "v1",
        kind: "Namespace",
        metadata: { name, labels },
      })),
    );
    await apply(objectsOf("manifest"));
    await settle(areAllDiagnosed);

    for (const [namespace, { recreates }] of rows) {
      if (recreates) await cluster.must(["delete", recreates, "--all", "-n", namespace]);
    }
    await apply(objectsOf("remedy"));
    await settle(areAllRepaired);
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  test.each(rows)("%s gets one diagnosis, and its remedy works", (namespace, { code, says }) => {
    const statuses = reports.get(namespace)!;
    expect(
      statuses
        .flat()
        .filter((each) => each.code !== code)
        .slice(-1),
    ).toEqual([]);
    expect(Math.max(...statuses.map(({ length }) => length))).toBe(1);
    expect([...new Set(statuses.flat().map(textOf))].join("\n")).toContain(says);
    expect(leftovers.get(namespace)).toEqual([]);
  });

  const apply = (items: readonly object[]) =>
    cluster.must(["apply", "--validate=false", "-f", "-"], {
      stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    });

  /** Ignores a timeout, so that the affected mistakes fail their own tests instead of the whole file. */
  const settle = (isDone: () => Promise<boolean>) =>
    eventually(isDone.name, isDone, timeoutMs, pollMs).catch((error: unknown) => console.error(error));

  async function problemsByNamespace() {
    const { problems } = JSON.parse((await cluster.cli(["status", "-o", "json"])).stdout) as { problems: Reported[] };
    return Map.groupBy(problems, ({ object }) => object.namespace);
  }

  async function areAllDiagnosed(): Promise<boolean> {
    const problems = await problemsByNamespace();
    for (const [namespace, statuses] of reports)
      statuses.push(problems.get(namespace)?.filter((each) => !isDelay(each)) ?? []);
    return rows.every(([namespace, { says }]) =>
      reports
        .get(namespace)!
        .flat()
        .some((each) => textOf(each).includes(says)),
    );
  }

  /** Requires working pods too, because a pod that is still new has no problem yet. */
  async function areAllRepaired(): Promise<boolean> {
    const { items } = JSON.parse(await cluster.must(["get", "--raw", "/api/v1/pods"])) as { items: Pod[] };
    const pods = Map.groupBy(items, ({ metadata }) => metadata.namespace);
    const problems = await problemsByNamespace();
    for (const [namespace] of rows) {
      const texts = problems.get(namespace)?.map(textOf) ?? [];
      leftovers.set(namespace, pods.get(namespace)?.every(works) ? texts : [...texts, "its pods do not work"]);
    }
    return leftovers.values().every(({ length }) => length === 0);
  }
});

function objectsOf(step: "manifest" | "remedy"): readonly object[] {
  return rows.flatMap(([namespace, mistake]) =>
    mistake[step].map((each: { metadata?: object }) => ({ ...each, metadata: { ...each.metadata, namespace } })),
  );
}
