/** The object history, the metrics history, the log archive and the timeline. */
import { expect } from "bun:test";
import type { ConfigMap } from "#api/types/core.v1.ts";
import type { MetricsHistory } from "#features/monitoring/api/index.ts";
import { type Site, tinyImage, until } from "../site.ts";
import { defineFeature, objectOf } from "./feature.ts";

const colorAt = async (site: Site, revision: string) =>
  (await until("the history is open", () => site.json<ConfigMap>(`get configmap/theme --at ${revision}`))).data?.[
    "color"
  ];

export const objectHistory = defineFeature({
  name: "earlier versions of a deleted object",
  storedIn: "data directory",
  async create(site) {
    await until("the history has begun", () => site.agent("history list namespace/default"));
    const revisions: Record<string, string> = {};
    for (const color of ["red", "blue"]) {
      await site.apply("default", objectOf("v1", "ConfigMap", "theme", { data: { color } }));
      revisions[color] = (await site.json<ConfigMap>("get configmap theme")).metadata.resourceVersion!;
    }
    await site.agent("delete configmap theme");
    return revisions;
  },
  async check(site, revisions) {
    for (const [color, revision] of Object.entries(revisions)) expect(await colorAt(site, revision)).toBe(color);
    // The first version counts as the creation only if a busy server has recorded it within two seconds.
    const changes = /deleted\n.*data\.color\n.*(created|oldest version)/;
    expect(await site.agent("history list configmap/theme")).toMatch(changes);
  },
});

/** Returns the peak memory usage of m1 by the start of each interval. */
async function readMemory(site: Site): Promise<Record<number, number>> {
  const { startMs, stepMs, series } = await site.json<MetricsHistory>("top nodes --since 1h");
  const values = series.find(({ object }) => object === "Node/m1")?.values.memoryBytes ?? [];
  return Object.fromEntries(
    values.flatMap((value, index) => (value === null ? [] : [[startMs + index * stepMs, value]])),
  );
}

export const metricsHistory = defineFeature({
  name: "the metrics history",
  since: "3df04795",
  storedIn: "data directory",
  create: (site) => until("m1 has a metric", async () => Object.entries(await readMemory(site))[0]),
  async check(site, [startMs, bytes]) {
    // The interval may have continued, which can only raise its peak.
    const memory = await until("the metrics history is open", async () => (await readMemory(site))[Number(startMs)]);
    expect(memory).toBeGreaterThanOrEqual(bytes);
  },
});

const untilLogged = (site: Site) =>
  until("the log archive has the line", async () =>
    (await site.agent("logs --history --since 1h --grep farewell")).includes("farewell, world"),
  );

export const logArchive = defineFeature({
  name: "the log of a deleted pod",
  since: "3df04795",
  storedIn: "data directory",
  async create(site) {
    await site.runPod("echo farewell, world");
    await untilLogged(site);
  },
  async check(site) {
    await untilLogged(site);
  },
});

const untilOnTimeline = (site: Site) =>
  until("the timeline has the release", async () => {
    const { stdout } = await site.run([site.first.binary, ..."status --history --since 1h -o json".split(" ")]);
    const { entries } = JSON.parse(stdout) as { entries: { status?: string }[] };
    return entries.find((entry) => entry.status !== "Deploying" && JSON.stringify(entry).includes("milestone"));
  });

export const timeline = defineFeature({
  name: "the timeline",
  since: "3df04795",
  storedIn: "data directory",
  async create(site) {
    await site.agent(`deploy milestone --image ${tinyImage} --replicas 0`);
    const entry = await untilOnTimeline(site);
    // Without the application, the current binary cannot write the entry again.
    await site.agent("delete deployment milestone");
    return entry;
  },
  async check(site, entry) {
    expect(await untilOnTimeline(site)).toMatchObject(entry);
  },
});
