import { describe, expect, test } from "bun:test";
import { anonymousVolumeAnnotation } from "#api/application/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { Risk } from "./risks.ts";
import { routeRisksOf } from "./route-risks.ts";
import { type VolumeComparison, volumeRisksOf } from "./volume-risks.ts";

const summaryOf = (risks: readonly Risk[]) => risks.map(({ type, name }) => `${type} ${name}`).join("; ");

describe("volumes", () => {
  /** A mount is `SOURCE:PATH[:ro]`. A source is a claim with an optional subdirectory, or an absolute host path. */
  function workload(
    name: string,
    mounts: readonly string[],
    { image = "postgres:18", ...spec }: Record<string, unknown> = {},
  ) {
    const parts = mounts.map((mount) => mount.split(":") as [string, string, string?]);
    const volumes = parts.map(([source]) => ({
      name: source,
      ...(source.startsWith("/")
        ? { hostPath: { path: source } }
        : { persistentVolumeClaim: { claimName: source.split("/")[0] } }),
    }));
    const volumeMounts = parts.map(([source, mountPath, mode]) => ({
      name: source,
      mountPath,
      readOnly: mode === "ro",
      subPath: source.startsWith("/") ? undefined : source.split("/")[1],
    }));
    return {
      kind: "Deployment",
      metadata: { name },
      spec: { ...spec, template: { spec: { volumes, containers: [{ image, volumeMounts }] } } },
    };
  }
  const claim = (name: string): KubeObject => ({
    kind: "PersistentVolumeClaim",
    metadata: { name, annotations: name.startsWith("anonymous") ? { [anonymousVolumeAnnotation]: "db" } : {} },
  });
  const claims = ["a", "b", "anonymous", "anonymous-2"].map(claim);
  const db = workload("db", ["a:/d"]);
  const postgres = workload("postgres", ["a:/d"]);
  const scaled = (replicas: number) => workload("db", ["a:/d"], { replicas });
  const startFirst = workload("db", ["a:/d"], { strategy: { type: "RollingUpdate" } });
  const writer = "writer the volume a";

  test.each<[string, KubeObject[], KubeObject[], string, Partial<VolumeComparison>?]>([
    ["a new image", [db], [workload("db", ["a:/d"], { image: "postgres:19" })], ""],
    ["a rename", [db], [postgres], ""],
    ["a rename that leaves an orphan", [db], [db, postgres], writer, { orphans: ["db"] }],
    ["a rename of service and volume", [db], [workload("postgres", ["new:/d"])], "replace postgres"],
    ["the same with an orphan", [db], [db, workload("postgres", ["new:/d"])], "replace postgres", { orphans: ["db"] }],
    ["the same after down", [], [workload("postgres", ["new:/d"])], "replace postgres", { removed: [db] }],
    ["a second database with its own volume", [db], [db, workload("postgres", ["new:/d"])], ""],
    ["a second replica", [db], [scaled(2)], writer],
    ["a second replica after down", [], [scaled(2)], writer, { removed: [db], releases: [[db]] }],
    ["a third replica", [scaled(2)], [scaled(3)], ""],
    ["start-first", [db], [startFirst], writer],
    ["a replica after start-first", [startFirst], [scaled(2)], ""],
    ["sharing a new volume", [db], [db, workload("web", ["new:/u"], { replicas: 2 })], ""],
    ["starting a writer that had no replicas", [scaled(0), postgres], [db, postgres], writer],
    ["starting all writers", [scaled(0)], [db], ""],
    ["a predecessor's volume after down", [], [db], "", { removed: [workload("old", ["b:/d"]), db] }],
    [
      "a second writer after a rename and down",
      [],
      [db, postgres],
      writer,
      { removed: [db, postgres], releases: [[postgres], [db]] },
    ],
    ["sharing that a release has declared", [db], [db, postgres], "", { releases: [[db], [db, postgres]] }],
    [
      "a second replica below a shared directory",
      [workload("web", ["a:/d"], { replicas: 2 }), workload("db", ["a/db:/d"])],
      [workload("web", ["a:/d"], { replicas: 2 }), workload("db", ["a/db:/d"], { replicas: 2 })],
      `${writer}; ${writer}/db`,
    ],
    ["a reader", [db], [db, workload("backup", ["a:/d:ro"])], ""],
    [
      "a writer of the parent directory",
      [workload("db", ["a/db:/d"])],
      [workload("db", ["a/db:/d"]), postgres],
      `${writer}/db`,
    ],
    [
      "a writer of another directory",
      [workload("db", ["a/db:/d"])],
      [workload("db", ["a/db:/d"]), workload("web", ["a/db2:/d"])],
      "",
    ],
    ["another volume", [db], [workload("db", ["b:/d"])], "replace db"],
    ["another path", [db], [workload("db", ["a:/e"])], ""],
    ["a dropped mount", [db], [workload("db", [])], "detach db"],
    ["a dropped mount after down", [], [workload("db", [])], "detach db", { removed: [db] }],
    ["a removed service", [db], [], "detach db"],
    ["a removed service whose volume is only read", [db], [workload("backup", ["a:/x:ro"])], "detach db"],
    [
      "a service that was removed earlier",
      [],
      [workload("minio", ["new:/d"], { image: "minio" })],
      "",
      { removed: [db] },
    ],
    ["a deleted volume", [], [workload("db", ["b:/d"])], "", { removed: [workload("db", ["gone:/d"])] }],
    ["a renewed anonymous volume", [workload("db", ["anonymous:/d"])], [workload("db", ["anonymous-2:/d"])], ""],
    ["naming an anonymous volume", [workload("db", ["anonymous:/d"])], [db], "replace db"],
    ["another host path", [workload("db", ["/srv/a:/d"])], [workload("db", ["/srv/b:/d"])], "replace db"],
    ["a trailing slash", [workload("db", ["/srv/a:/d"])], [workload("db", ["/srv/a/:/d"])], ""],
    ["another device", [workload("db", ["/dev/ttyUSB0:/d"])], [workload("db", ["/dev/ttyUSB1:/d"])], ""],
  ])("%s", (_, before, after, expected, more = {}) => {
    const comparison = { before: [...claims, ...before], after: [...claims, ...after], removed: [], ...more };
    expect(summaryOf(volumeRisksOf(comparison))).toBe(expected);
  });
});

describe("routes", () => {
  function route(url: string, settings: Record<string, string> = {}, service = "web", pathType = "Prefix") {
    const [, host, path] = /^([^/]*)(.*)$/.exec(url)!;
    const annotations = Object.fromEntries(
      Object.entries(settings).map(([key, value]) => [`nginx.ingress.kubernetes.io/${key}`, value]),
    );
    const rules = [{ host, http: { paths: [{ path, pathType, backend: { service: { name: service } } }] } }];
    return { kind: "Ingress", metadata: { annotations }, spec: { rules } };
  }
  const password = { "auth-type": "basic" };
  const allow = (ranges: string) => route("a.test/", { "allowlist-source-range": ranges });
  const open = route("a.test/");
  const locked = route("a.test/", password);
  const admin = route("a.test/admin", password);

  test.each<[string, KubeObject[], KubeObject[], string, KubeObject[]?]>([
    ["a removed password", [locked], [open], "route a.test/"],
    ["an added password", [open], [locked], ""],
    ["a removed route", [locked], [], ""],
    ["a path that falls through to an open route", [open, admin], [open], "route a.test/admin"],
    ["a host that falls through to a wildcard", [locked, route("*.test/")], [route("*.test/")], "route a.test/"],
    ["an open path inside a protected one", [locked], [locked, route("a.test/api", {}, "api")], "route a.test/api"],
    ["an open host for a protected service", [locked], [route("b.test/")], "route b.test/"],
    ["an open host for an open service", [open], [open, route("b.test/")], ""],
    ["a new host without the protected path", [open, admin], [route("b.test/")], "route b.test/admin"],
    [
      "a protected prefix that becomes exact",
      [open, admin],
      [open, route("a.test/admin", password, "web", "Exact")],
      "route a.test/admin",
    ],
    [
      "an exact path that falls through to an open prefix",
      [open, route("a.test/", password, "web", "Exact")],
      [open],
      "route a.test/",
    ],
    ["an open host for another service", [locked], [locked, route("b.test/", {}, "blog")], ""],
    ["a deleted route that returns open", [], [open], "route a.test/", [open, locked]],
    ["a deleted route that returns open on another host", [], [route("b.test/")], "route b.test/", [open, locked]],
    ["a route that was opened earlier", [open], [open], "", [admin]],
    ["a wider allow list", [allow("10.0.0.0/16")], [allow("10.0.0.0/8")], "route a.test/"],
    ["a narrower allow list", [allow("10.0.0.0/8, ::1")], [allow("10.1.2.3")], ""],
  ])("%s", (_, before, after, expected, removed = []) => {
    expect(summaryOf(routeRisksOf(before, after, removed))).toBe(expected);
  });
});
