/** A node repairs the files of its images, and never deletes an image because one of them is damaged. */
import { describe, expect, test } from "bun:test";
import { globSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { imageCommands } from "#node/images/index.ts";
import { damages } from "../../support/damage.ts";
import { until } from "../../support/eventually.ts";
import { cannotRun, noRoot } from "../../support/skip.ts";
import { fileOf, type ImageCluster, startCluster, untilCopies } from "./cluster.ts";

type TestNode = ReturnType<ImageCluster["node"]>;

const filesOf = ({ path }: TestNode, pattern: string) => globSync(join(path, pattern));
const layerBlobOf = (node: TestNode, text: string): string =>
  filesOf(node, "blobs/*").find((path) => readFileSync(path, "latin1").includes(`\0${text}\0`))!;
const repairsOf = ({ quarantine }: TestNode) => quarantine.reports().map(({ path, source }) => ({ path, source }));
const commandsOf = ({ images, shared }: TestNode, onArchive: (path: string) => unknown = () => {}) =>
  imageCommands(images, shared, async (_socket, bytes) => {
    onArchive(await fileOf(bytes));
  });

describe.skipIf(cannotRun(noRoot))("damaged images", () => {
  test.each(Object.entries(damages))("a record that is %s is repaired at the next start", async (_, damage) => {
    await using cluster = await startCluster(["w1"]);
    const before = cluster.node("w1");
    await before.load("unshared:1", "one");
    cluster.stop("w1");
    const records = filesOf(before, "{layers,records}/*.json");
    const texts = records.map((path) => readFileSync(path, "utf8"));
    for (const path of records) damage(path);

    const node = cluster.start("w1", before.path);
    expect([node.textOf("unshared:1"), records.map((path) => readFileSync(path, "utf8"))]).toEqual(["one", texts]);
    expect(
      repairsOf(node)
        .map(({ path }) => path)
        .toSorted(),
    ).toEqual(records.toSorted());
  });

  test("a running node rewrites a record that is lost with its mirror", async () => {
    await using cluster = await startCluster(["w1"]);
    const node = cluster.node("w1");
    await node.load("unshared:1", "one");
    const [record = ""] = filesOf(node, "records/*.json");
    for (const path of filesOf(node, "records/*")) rmSync(path);
    await commandsOf(node).verify({});
    expect(repairsOf(node)).toEqual([{ path: record, source: "memory" }]);
    cluster.stop("w1");
    expect(cluster.start("w1", node.path).textOf("unshared:1")).toBe("one");
  });

  test.each(["records/*", "layers/*"])(
    "an image is rebuilt from its blobs after a long absence without %s",
    async (lost) => {
      await using cluster = await startCluster(["s1"]);
      const before = cluster.node("s1");
      for (const text of ["one", "two"]) await before.load(`${text}:1`, text);
      await untilCopies(cluster, "s1");
      cluster.stop("s1");
      await cluster.setReady("s1", "Unknown", 3_600);
      for (const path of filesOf(before, lost)) rmSync(path, { recursive: true });

      const { images, textOf } = cluster.start("s1", before.path);
      await until(() => images.tags().size === 4 && images.findDamage().damaged.length === 0);
      expect([textOf("one:1"), textOf("two:1"), filesOf(before, "blobs/*").length]).toEqual(["one", "two", 6]);
    },
  );

  test("an image whose name was only in an unreadable record is kept as unclaimed", async () => {
    await using cluster = await startCluster(["w1"]);
    const before = cluster.node("w1");
    const { result: id } = await before.load("unshared:1", "one");
    cluster.stop("w1");
    for (const path of filesOf(before, "records/*")) writeFileSync(path, "rot");

    // The first start ends before it has reached the API.
    cluster.start("w1", before.path);
    cluster.stop("w1");
    const node = cluster.start("w1", before.path);
    await until(() => node.textOf(`kubun.local/unclaimed/${id.slice(7, 19)}:latest`) === "one");
  });

  test("a damaged layer is unpacked again, and a damaged blob is fetched from another node", async () => {
    await using cluster = await startCluster(["s1", "s2"]);
    const node = cluster.node("s1");
    await node.load("web:1", "one");
    await untilCopies(cluster, "s1,s2");
    const blob = layerBlobOf(node, "one");
    const bytes = readFileSync(blob);
    damages.flipped(blob);
    writeFileSync(join(node.path, "layers/1/file"), "rot");

    expect(await commandsOf(node).verify({})).toMatchObject({ damaged: [] });
    expect([node.textOf("web:1"), readFileSync(blob)]).toEqual(["one", bytes]);
    expect(repairsOf(node)).toContainAllValues([
      { path: blob, source: "peer" },
      { path: join(node.path, "layers/1"), source: "blobs" },
    ]);
    expect(readdirSync(node.quarantinePath).filter((name) => name.endsWith(".damaged"))).toHaveLength(1);
  });

  test.each([
    ["configuration", '"os":"linux"', '"os":"linuy"'],
    ["layer", "\0one\0", "\0ond\0"],
  ])("a lost record is not rebuilt from a damaged %s", async (_, intact, damaged) => {
    await using cluster = await startCluster(["s1", "s2"]);
    const before = cluster.node("s1");
    await before.load("web:1", "one");
    await untilCopies(cluster, "s1,s2");
    cluster.stop("s1");
    for (const path of filesOf(before, "{layers,records}/*")) rmSync(path, { recursive: true });
    const blob = filesOf(before, "blobs/*").find((path) => readFileSync(path, "latin1").includes(intact)) ?? "";
    const text = readFileSync(blob, "latin1");
    writeFileSync(blob, text.replace(intact, damaged), "latin1");

    const node = cluster.start("s1", before.path);
    await until(() => node.textOf("web:1") === "one");
    expect(readFileSync(blob, "latin1")).toBe(text);
  });

  test("the last copy of a damaged blob is named and not served, and its image still runs", async () => {
    await using cluster = await startCluster(["s1"]);
    const node = cluster.node("s1");
    const { result: id } = await node.load("web:1", "one");
    const path = layerBlobOf(node, "one");
    damages.flipped(path);

    const { damaged } = await commandsOf(node).verify({});
    expect(damaged).toEqual([{ name: "docker.io/library/web:1", path, isLoaded: true }]);
    expect(node.shared.blob(`sha256:${path.slice(-64)}`)).toBeUndefined();
    const { digest } = node.images.tags().get("docker.io/library/web:1")!;
    expect(await node.shared.hasDigestOf(`web@${digest}`, id)).toBe(true);
  });

  test("a backup takes a damaged blob from another node, or leaves out only that image", async () => {
    await using cluster = await startCluster(["s1", "s2"]);
    const node = cluster.node("s1");
    const names = ["one", "two", "three"].map((text) => `docker.io/library/${text}:1`);
    for (const text of ["one", "two", "three"]) await node.load(`${text}:1`, text);
    await until(() => names.every((name) => cluster.node("s2").images.tags().has(name)));
    damages.flipped(layerBlobOf(node, "one"));
    for (const each of cluster.nodes.values()) damages.flipped(layerBlobOf(each, "two"));

    const archives: string[] = [];
    const skipped = await commandsOf(node, (path) => archives.push(path)).saveUsable(names, "");
    expect(skipped).toEqual([{ reference: names[1]!, reason: expect.stringContaining("two:1") }]);
    await using other = await startCluster(["s1"]);
    expect(await commandsOf(other.node("s1")).loadUsable(archives[0]!)).toMatchObject({ result: [names[0], names[2]] });
  });
});
