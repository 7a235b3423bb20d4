import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { describeRisk, volumeRisksOf } from "#features/releases/api/index.ts";
import { composeAnnotations } from "../names.ts";
import { loadProject, readVariables } from "../load/load-project.ts";
import { inMemoryFiles } from "../load/pasted.ts";
import type { ProjectFileSystem, StringMapping } from "../model.ts";
import type { TargetCluster } from "./context.ts";
import { type ConvertedProject, convertProject, objectsInApplyOrder } from "./convert.ts";
import { serviceTemplateOf } from "./pod-template.ts";

const nodes = ["m1", "m2"].map((name, index) => ({
  name,
  address: `192.0.2.${index}`,
  bootId: name,
  sharedDirectories: [],
}));
const onNode = { directory: "/srv/shop", nodeWithPath: () => "m1" };
const committed = { "app.conf": "a", "init/1.sql": "b", "init/sub/run.sh": "#!/bin/sh" };

interface Caller extends Partial<TargetCluster> {
  readonly directory?: string;
  readonly uid?: number;
  readonly umask?: number;
  readonly texts?: StringMapping;
  readonly shell?: StringMapping;
  readonly stored?: StringMapping;
}

function convert(web: object, caller: Caller = {}, others: object = {}): ConvertedProject {
  const { directory = "/home/ada/shop", uid = 1000, umask = 0o022, texts, shell, stored = {}, ...target } = caller;
  const file = JSON.stringify({
    name: "shop",
    services: { web: { image: "a", ...web }, ...others },
    volumes: { a: {}, b: {} },
  });
  const entries = Object.entries({ ...texts, "compose.yaml": file, ...committed, ...texts });
  const memory = inMemoryFiles(
    Object.fromEntries(entries.map(([name, text]) => [`${directory}/${name}`, text])),
    uid ? "/home/ada" : "/root",
  );
  const files: ProjectFileSystem = {
    ...memory,
    stat: (path) =>
      memory.stat(path) && {
        ...memory.stat(path)!,
        permissions: { uid, gid: uid, mode: (path.endsWith(".sh") ? 0o777 : 0o666) & ~umask },
      },
  };
  const variables = readVariables(files, { shell: { PWD: directory, ...shell }, stored }, { paths: [], directory });
  const loaded = loadProject({ ...variables, files, directory, paths: [`${directory}/compose.yaml`] });
  return convertProject(loaded, files, {
    namespace: "shop",
    nodes,
    settings: { key: "key", annotations: {} },
    ...target,
  });
}

const after = ({ services, checkout }: ConvertedProject) => ({
  settings: { key: "key", annotations: { [composeAnnotations.hostCheckout]: JSON.stringify(checkout ?? null) } },
  deployed: { claims: [], workloads: Array.from(services.values(), ({ workload }) => workload) },
});
const podOf = ({ services }: ConvertedProject, name = "web") => serviceTemplateOf(services.get(name)!.workload).spec!;

test("the same commit gives the same objects for every caller", async () => {
  const callers = fc.record({
    directory: fc.constantFrom("/home/ada/shop", "/builds/7/x", "/srv/shop"),
    uid: fc.constantFrom(0, 1000),
    umask: fc.constantFrom(0o002, 0o022, 0o077),
    nodes: fc.constantFrom(nodes, []),
    texts: fc.constantFrom<StringMapping>(
      {},
      { ".env": "B=stale\nA=1" },
      { "data/local": "x", "init/sub/.DS_Store": "x" },
    ),
  });
  const mounts = fc.subarray([
    "./data:/d",
    "./data/x:/x:ro",
    "${PWD}/logs:/l",
    "./init:/i:ro",
    "./app.conf:/c:ro",
    "a:/a",
    "/mnt/media:/m",
  ]);
  const stored = { A: "1", B: "2" };
  await fc.assert(
    fc.property(mounts, callers, callers, fc.boolean(), fc.boolean(), (volumes, one, other, isOnNode, isAssigned) => {
      fc.pre(!volumes.includes("./data/x:/x:ro") || volumes.includes("./data:/d"));
      const node = isAssigned || (!isOnNode && volumes.includes("/mnt/media:/m")) ? "m1" : undefined;
      const web = {
        volumes,
        env_file: ".env",
        command: "${B:?}",
        extra_hosts: ["host:host-gateway"],
        "x-kubun": { node },
      };
      const first = convert(web, { ...one, stored, ...(isOnNode && { ...onNode, nodes }) });
      const second = convert(web, { ...other, stored, ...(isOnNode && after(first)) });
      expect(objectsInApplyOrder(second)).toEqual(objectsInApplyOrder(first));
    }),
    { seed: 1, numRuns: 60 },
  );
});

test("from another machine, a read-only directory is uploaded, and a writable one is in the project's claim", () => {
  const { volumes, containers } = podOf(
    convert({ volumes: ["./init:/i:ro", "./init/db:/i/db"] }, { texts: { "init/db/local": "x" } }),
  );
  const items = [
    { path: "content/1.sql", mode: 0o644 },
    { path: "content/sub/run.sh", mode: 0o755 },
    { path: "content/db/.keep" },
  ];
  expect(volumes).toMatchObject([{ secret: { items } }, { persistentVolumeClaim: { claimName: "shop--directory" } }]);
  expect(containers[0]!.volumeMounts![1]!.subPath).toBe("init/db");
});

test("a directory that a service of another profile writes to is not uploaded", () => {
  const certbot = { image: "a", profiles: ["renew"], volumes: ["./init:/i"] };
  expect(podOf(convert({ volumes: ["./init:/i:ro"] }, {}, { certbot })).volumes).toMatchObject([
    { persistentVolumeClaim: {} },
  ]);
});

test("services on different nodes have different project directories", () => {
  const on = (node: string) => ({ image: "a", volumes: ["./data:/d"], "x-kubun": { node } });
  expect(podOf(convert(on("m1"), {}, { db: on("m2") }), "db").volumes).toMatchObject([
    { persistentVolumeClaim: { claimName: "shop--directory-m2" } },
  ]);
});

test("a colleague's edit replaces a directory from the node's checkout, and creates no backup rule", () => {
  const web = { volumes: ["./init:/i:ro", "./data:/d"] };
  const edited = convert(web, { ...after(convert(web, onNode)), texts: { "init/1.sql": "new" } });
  expect(podOf(edited).volumes).toMatchObject([{ secret: {} }, { hostPath: { path: "/srv/shop/data" } }]);
  expect(edited.services.get("web")).toMatchObject({ savedPaths: [] });
});

const savedPathsOf = ({ services }: ConvertedProject) => services.get("web")!.savedPaths;

test.each<[string, Caller, string[], object?]>([
  ["/srv/media/:/d", onNode, ["m1:/srv/media"]],
  ["../media:/d", onNode, ["m1:/srv/media"]],
  ["/srv/media:/d", { nodes: nodes.slice(1) }, ["m2:/srv/media"]],
  ["/srv/media:/d", {}, ["m2:/srv/media"], { "x-kubun": { node: "m2" } }],
  ["/srv/media:/d:ro", onNode, []],
  ["../media:/d:ro", onNode, []],
  ...["/", "/proc", "/etc/localtime", "/run/app.sock", "/srv/app.sock", "/dev/dri", "/var/log"].map(
    (path): [string, Caller, string[]] => [`${path}:/d`, onNode, []],
  ),
])("the new bind mount %s is backed up if it is writable data", (...[volume, caller, paths, more]) => {
  expect(savedPathsOf(convert({ volumes: [volume], ...more }, caller))).toEqual(paths);
});

test("a path outside the project that is already deployed stays undecided", () => {
  const before = after(convert({ volumes: ["/srv/old:/a", "../older:/b", "/srv/read:/c:ro", "./data:/d"] }, onNode));
  const volumes = ["/srv/old:/a", "../older:/b", "/srv/read:/c", "./data:/d", "/srv/new:/e"];
  expect(savedPathsOf(convert({ volumes }, { ...onNode, ...before })).toSorted()).toEqual(
    ["/srv/new", "/srv/read", "/srv/shop/data"].map((path) => `m1:${path}`),
  );
});

test("a node that only a deployed workload names gets no path into backups, because a tenant can edit that", () => {
  const forged = after(convert({ volumes: ["/srv/media:/d:ro"], "x-kubun": { node: "m2" } }));
  for (const caller of [{}, onNode])
    expect(savedPathsOf(convert({ volumes: ["/srv/media:/d"] }, { ...caller, ...forged }))).toEqual([]);
});

test.each<[string, string, Caller]>([
  ["../other:/d", "outside the project directory", {}],
  ["./init:/d:ro", "limit of 1 MB", { texts: { "init/big": "x".repeat(1_000_000) } }],
  ["/mnt:/d", "set x-kubun.node", { nodes: [] }],
])("%s is rejected: %s", (volume, message, caller) => {
  expect(() => convert({ volumes: [volume] }, caller)).toThrow(message);
});

test.each<[string, string, Caller, string?]>([
  ["./data:/d", "./data:/d", { directory: "/tmp/shop" }, "from m1:/srv/shop/data to m1:/tmp/shop/data"],
  ["./data:/d", "./data:/d", { nodeWithPath: () => "m2" }, "to m2:/srv/shop/data"],
  ["~/media:/d:ro", "~/media:/d:ro", { uid: 0 }, "to m1:/root/media"],
  ["a:/d", "b:/d", {}, "from the volume a to the volume b"],
  ["a:/d", "b:/e", {}, "no longer mounts the volume a"],
  ["/d", "a:/d", {}, "to the volume a"],
  ["a:/d", "a:/e", {}, undefined],
  ["/d", "/e", {}, "no longer mounts"],
  ["/mnt:/d", "/mnt:/d", { nodeWithPath: () => "m2" }, undefined],
  ["./init:/d:ro", "./init:/d:ro", { directory: "/tmp/shop" }, undefined],
])("data changes from %s to %s with %j: %s", (from, to, caller, message) => {
  const first = convert({ volumes: [from] }, onNode);
  const next = convert({ volumes: [to] }, { ...onNode, ...caller, ...after(first) });
  const comparison = { ...next, before: objectsInApplyOrder(first), after: objectsInApplyOrder(next), removed: [] };
  expect(volumeRisksOf(comparison).map(describeRisk)).toEqual(message ? [expect.stringContaining(message)] : []);
});

test.each(["~/media", "${HOME}/media", "${MEDIA}"])("%s depends on the caller, and causes a warning", (path) => {
  const caller = { ...onNode, shell: { HOME: "/home/ada" }, texts: { ".env": "MEDIA=$HOME/media" } };
  expect(convert({ volumes: [`${path}:/m`] }, caller).warnings.join()).toMatch(/depends on your .* \/home\/ada\/media/);
});

test("the shell overrides stored variables, which override .env, and warnings have no values", () => {
  const conversion = convert(
    { command: "$A $B $C" },
    { shell: { A: "value1" }, stored: { A: "value2", B: "value3" }, texts: { ".env": "B=value4\nC=value5" } },
  );
  expect(conversion.project.services["web"]!.command).toEqual(["value1", "value3", "value5"]);
  expect(conversion.warnings.join()).toMatch(/shell's value of A .*file's value of B .*sets C/);
  expect(conversion.warnings.join()).not.toMatch(/value\d/);
});

test("nothing that a viewer can read contains a variable's value, or depends on it without the project's key", () => {
  const web = {
    command: "serve --key ${PASSWORD} --verbose",
    entrypoint: ["run", "--url=db://me:${PASSWORD}@db"],
    environment: { PASSWORD: "${PASSWORD}", "Connection:Default": "${PASSWORD}" },
    healthcheck: { test: "check -p ${PASSWORD}" },
  };
  const visible = (key: string) => {
    const conversion = convert(web, { stored: { PASSWORD: "hunter2" }, settings: { key, annotations: {} } });
    return JSON.stringify(objectsInApplyOrder(conversion).filter(({ kind }) => kind !== "Secret"));
  };
  expect(visible("a")).not.toContain("hunter2");
  expect(visible("a")).toMatch(/"serve","--key","\$\(\w+\)","--verbose"/);
  expect(visible("a")).not.toBe(visible("b"));
  const printed = (PASSWORD: string) =>
    convert(web, { stored: { PASSWORD }, settings: undefined as never }).services.get("web")!.workload;
  expect(printed("one")).toEqual(printed("two"));

  const exec = convert({ healthcheck: { test: ["CMD", "check", "${PASSWORD}"] } }, { stored: { PASSWORD: "x" } });
  expect(podOf(exec).containers[0]!.readinessProbe!.exec!.command!.join(" ")).toMatch(
    /^\/bin\/sh -c exec check "\$\w+"$/,
  );
});

test("data that has moved into the cluster stays there when a new node gets the name of the former one", () => {
  const web = { volumes: ["./data:/var/lib/db"] };
  const first = after(convert(web, onNode));
  const moved = convert(web, { ...first, nodes: [nodes[1]!] });
  const { deployed } = after(moved);
  expect(podOf(convert(web, { settings: first.settings, deployed })).volumes).toEqual(podOf(moved).volumes);
});
