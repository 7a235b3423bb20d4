import { describe, expect, test } from "bun:test";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { DiscoveredResource } from "#api/client/index.ts";
import { createRestMapper } from "../connection/discovery.ts";
import type { Session } from "../connection/session.ts";
import { bufferIo } from "../terminal/test-io.ts";
import { parseManifest, readManifests } from "./manifests.ts";
import { selectObjects, parseResourceTargets, targetApiPath } from "./targets.ts";
import { testDirectory } from "#test/support/test-directory.ts";

const { io } = bufferIo();

const base = { version: "v1", shortNames: [], categories: ["all"], verbs: ["get", "list", "delete"] };
const pods: DiscoveredResource = { ...base, group: "", plural: "pods", singular: "pod", kind: "Pod", namespaced: true };
const nodes: DiscoveredResource = {
  ...base,
  group: "",
  plural: "nodes",
  singular: "node",
  kind: "Node",
  namespaced: false,
};
const catalogue = createRestMapper([pods, nodes]);

const session = {
  namespace: "default",
  catalogue: async () => catalogue,
  client: {
    raw: async (path: string) =>
      Response.json({
        items: path.includes("labelSelector=app%3Dweb") ? [{ metadata: { name: "a", namespace: "x" } }] : [],
      }),
  },
} as unknown as Session;

describe("resource arguments", () => {
  const cases: readonly (readonly [string, readonly object[]])[] = [
    ["pods", [{ resource: pods }]],
    ["pods,nodes", [{ resource: pods }, { resource: nodes }]],
    [
      "pod a b",
      [
        { resource: pods, name: "a" },
        { resource: pods, name: "b" },
      ],
    ],
    [
      "pod/a node/b",
      [
        { resource: pods, name: "a" },
        { resource: nodes, name: "b" },
      ],
    ],
    ["all", [{ resource: pods }, { resource: nodes }]],
  ];
  for (const [line, expected] of cases) {
    test(`parses ${line}`, async () =>
      expect(await parseResourceTargets(session, line.split(" "))).toEqual(expected as never));
  }

  for (const line of ["pod/a nodes", "pod/", "/a", "pod/a/b"]) {
    test(`${line} is rejected`, async () =>
      await expect(parseResourceTargets(session, line.split(" "))).rejects.toThrow("TYPE/NAME"));
  }

  test("an empty argument list is rejected", async () =>
    await expect(parseResourceTargets(session, [])).rejects.toThrow("specify a resource type"));
});

test("all objects of a kind are selected only with --all or a selector", async () => {
  await expect(selectObjects(io, session, ["pods"], {})).rejects.toThrow("pod/NAME");
  await expect(selectObjects(io, session, ["pods", "a"], { all: true })).rejects.toThrow("do not use both");
  expect(await selectObjects(io, session, ["pods"], { selector: "app=web" })).toEqual([
    { resource: pods, name: { name: "a", namespace: "x" } },
  ]);
  expect(await selectObjects(io, session, ["node/n"], {})).toEqual([{ resource: nodes, name: { name: "n" } }]);
});

test("builds API paths for objects", () => {
  expect(targetApiPath(session, { resource: pods }, {})).toBe("/api/v1/namespaces/default/pods");
  expect(targetApiPath(session, { resource: pods }, { allNamespaces: true, selector: "a=b" })).toBe(
    "/api/v1/pods?labelSelector=a%3Db",
  );
  expect(targetApiPath(session, { resource: nodes, name: "n/x" }, { selector: "a=b" })).toBe("/api/v1/nodes/n%2Fx");
});

describe("manifests", () => {
  const object = (name: string) => `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}}\n`;
  const names = (objects: readonly { metadata: { name?: string } }[]) =>
    objects.map((each) => each.metadata.name ?? "");

  test("can contain several documents, empty documents and lists", () => {
    expect(names(parseManifest("x", `${object("a")}---\n---\n${object("b")}`))).toEqual(["a", "b"]);
    const list = {
      apiVersion: "v1",
      kind: "List",
      items: [JSON.parse('{"apiVersion":"v1","kind":"X","metadata":{"name":"c"}}')],
    };
    expect(names(parseManifest("x", JSON.stringify(list)))).toEqual(["c"]);
  });

  const mistakes: readonly (readonly [string, string])[] = [
    ["a: [", "x: "],
    ["kind: X\nmetadata: {name: a}", "x: an object has no apiVersion"],
    ["apiVersion: v1\nmetadata: {name: a}", "x: an object has no kind"],
    ["apiVersion: v1\nkind: X", "x: a X has no metadata.name"],
    ["- a", "x: this is not an object"],
    ["just text", "x: this is not an object"],
  ];
  for (const [text, words] of mistakes) {
    test(`${JSON.stringify(text)} is rejected with its source`, () =>
      expect(() => parseManifest("x", text)).toThrow(words));
  }

  test("are read from files, sorted directories, -R and standard input", async () => {
    const directory = testDirectory();
    mkdirSync(join(directory, "m"));
    for (const [path, name] of [
      ["z.yaml", "z"],
      ["a.yml", "a"],
      ["m/i.yaml", "i"],
    ] as const)
      writeFileSync(join(directory, path), object(name));
    writeFileSync(join(directory, "notes.txt"), "no manifest");
    const { io } = bufferIo({ readStdin: async () => object("stdin") });
    expect(names(await readManifests(io, { filename: [directory, "-"] }))).toEqual(["a", "z", "stdin"]);
    expect(names(await readManifests(io, { filename: [directory], recursive: true }))).toEqual(["a", "i", "z"]);
    await expect(readManifests(io, { filename: [join(directory, "none")] })).rejects.toThrow("does not exist");
    await expect(readManifests(bufferIo().io, { filename: ["-"] })).rejects.toThrow("no objects in -");
  });
});
