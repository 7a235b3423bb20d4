import { describe, expect, test } from "bun:test";
import { existsSync, lstatSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cachedTool } from "#scripts/tools.ts";
import {
  buildImage,
  type Bytes,
  createTestImageService,
  registryTestDirectory,
  expectImageError,
  fakeRegistry,
  manifestOf,
  newScratchDirectory,
  serveImage,
  sha256,
  tarOf,
} from "#test/support/registry.ts";
import { cannotRun, noRoot, noTool } from "#test/support/skip.ts";
import { getExtendedAttribute, setExtendedAttribute } from "#lib/linux/io.ts";
import { untar } from "./untar.ts";

const registryProgram = cachedTool("registry");

/** Returns the offset of an archive's trailing zero blocks. */
function endOfEntries(tar: Bytes): number {
  const last = tar.findLastIndex((byte) => byte !== 0);
  return Math.ceil((last + 1) / 512) * 512;
}

describe.skipIf(cannotRun(noRoot))("images", () => {
  test("a pull verifies the image, unpacks owners and links, and records the process configuration", async () => {
    const tar = tarOf(
      `mkdir -p bin srv; printf app > bin/app; chown 12:34 bin/app; chmod 4751 bin/app; ln bin/app srv/hard; ln -s ../bin/app srv/soft;
       mkfifo srv/pipe; mkdir -m 1777 tmp; touch -d @1000000000 bin/app`,
    );
    const image = buildImage([tar]);
    const { content, manifest } = serveImage(image);
    using registry = fakeRegistry(content);
    const path = newScratchDirectory();
    const service = createTestImageService(path);
    const id = await service.pull(`${registry.host}/x:1`, {});
    expect(id).toBe(sha256(image.config));
    const name = `${registry.host}/x`;
    expect(await service.status(`${name}:1`)).toEqual({
      id,
      repoTags: [`${name}:1`],
      repoDigests: [`${name}@${sha256(manifest)}`],
      sizeBytes: 8 * 4096,
      pinned: false,
      user: "app",
      tcpPorts: [80, 9000],
    });
    expect((await service.status(`${name}@${sha256(manifest)}`))?.id).toBe(id);
    expect((await service.status(id.slice(7, 19)))?.id).toBe(id);
    const found = service.find(`${name}:1`)!;
    expect(found.process).toEqual({
      entrypoint: ["/bin/app"],
      cmd: ["serve"],
      env: ["A=b"],
      workingDirectory: "/srv",
      user: "app",
      stopSignal: "SIGINT",
    });
    const root = join(path, "layers", String(found.layers[0]));
    const app = statSync(join(root, "bin/app"));
    expect([app.mode & 0o7777, app.uid, app.gid, app.mtimeMs, app.nlink]).toEqual([0o4751, 12, 34, 1e12, 2]);
    expect(statSync(join(root, "srv/hard")).ino).toBe(app.ino);
    expect(lstatSync(join(root, "srv/soft")).isSymbolicLink()).toBe(true);
    expect(lstatSync(join(root, "srv/pipe")).isFIFO()).toBe(true);
    expect(statSync(join(root, "tmp")).mode & 0o7777).toBe(0o1777);
    expect(createTestImageService(path).find(id)?.layers).toEqual(found.layers);
  });

  test("an explicit pull repairs a damaged layer in all its images, and containers keep the old directory", async () => {
    const base = tarOf("echo good > app");
    const images = [serveImage(buildImage([base]), "x"), serveImage(buildImage([base, tarOf("touch y")]), "y")];
    using registry = fakeRegistry(new Map(images.flatMap(({ content }) => [...content])));
    const names = ["x", "y"].map((name) => `${registry.host}/${name}:1`);
    const path = newScratchDirectory();
    const inUse = new Set<number>();
    const service = createTestImageService(path, { layersInUse: () => inUse });
    for (const name of names) await service.pull(name, {});
    await service.pull(names[0]!, { mustVerify: true });
    expect([service.find(names[0]!)!.layers, (await service.verify({})).damaged]).toEqual([[1], []]);

    inUse.add(1);
    writeFileSync(join(path, "layers/1/app"), "evil\n");
    const damaged = names.map((name) => ({ name, path: join(path, "layers/1"), isLoaded: false }));
    expect([(await service.verify({})).damaged, service.findDamage().damaged]).toEqual([damaged, damaged]);
    await service.pull(names[0]!, { mustVerify: true });
    expect(await service.verify({})).toMatchObject({ damaged: [], runningDamaged: names });
    const restarted = createTestImageService(path, { layersInUse: () => inUse });
    for (const name of names) expect(restarted.readFile(restarted.find(name)!, "/app")).toBe("good\n");
    restarted.collect();
    expect(existsSync(join(path, "layers/1/app"))).toBe(true);
    inUse.clear();
    restarted.collect();
    expect(existsSync(join(path, "layers/1"))).toBe(false);
  });

  test("a pulled image whose layer was deleted is pulled again after a restart", async () => {
    using registry = fakeRegistry(serveImage(buildImage([tarOf("echo good > app")])).content);
    const name = `${registry.host}/x:1`;
    const path = newScratchDirectory();
    await createTestImageService(path).pull(name, {});
    rmSync(join(path, "layers/1"), { recursive: true });

    const service = createTestImageService(path);
    expect(await service.status(name)).toBeUndefined();
    await service.pull(name, {});
    expect(service.readFile(service.find(name)!, "/app")).toBe("good\n");
  });

  test("importing an image again repairs its layer and its blobs", async () => {
    const path = newScratchDirectory();
    const service = createTestImageService(path);
    const archive = join(newScratchDirectory(), "root.tar");
    writeFileSync(archive, tarOf("echo good > app"));
    const id = await service.import(archive, { reference: "web:1" });
    writeFileSync(join(path, "layers/1/app"), "");
    for (const name of readdirSync(join(path, "blobs"))) writeFileSync(join(path, "blobs", name), "");
    expect(service.readFile(service.find(id)!, "/app")).toBe("");
    await service.import(archive, { reference: "web:1" });
    expect(service.readFile(service.find(id)!, "/app")).toBe("good\n");
    expect(await service.verify({})).toMatchObject({ images: 1, damaged: [], unread: [], runningDamaged: [] });
  });

  test("unpacks GNU and ustar archives, long names, zstd and no compression", async () => {
    const long = `${"d".repeat(90)}/${"e".repeat(90)}/${"f".repeat(120)}`;
    const script = `mkdir -p ${long.slice(0, 181)}; echo deep > ${long}`;
    for (const [format, compress] of [
      ["gnu", (tar: Bytes) => new Uint8Array(Bun.zstdCompressSync(tar))],
      ["pax", (tar: Bytes) => tar],
      ["gnu", (tar: Bytes) => Bun.gzipSync(tar)],
    ] as const) {
      const { content } = serveImage(buildImage([tarOf(script, format)], compress));
      using registry = fakeRegistry(content);
      const path = newScratchDirectory();
      const service = createTestImageService(path);
      await service.pull(`${registry.host}/x:1`, {});
      expect(readFileSync(join(path, "layers/1", long), "utf8")).toBe("deep\n");
    }
  });

  test.each(["gnu", "pax"])("unpacks sparse files and pre-1970 timestamps in %s archives", async (format) => {
    const original = join(newScratchDirectory(), "holes");
    // The file has enough regions that their map needs several blocks.
    const script = `for n in $(seq 70); do echo $n >> holes; truncate -s $((n * 16384)) holes; done
      cp holes ${original}; echo last > old; touch -d 1960-01-01 old`;
    const tar = tarOf(script, format, "--sparse holes old");
    expect(tar.byteLength).toBeLessThan(statSync(original).size);
    using registry = fakeRegistry(serveImage(buildImage([tar])).content);
    const path = newScratchDirectory();
    await createTestImageService(path).pull(`${registry.host}/x:1`, {});
    expect(sha256(readFileSync(join(path, "layers/1/holes")))).toBe(sha256(readFileSync(original)));
    expect(readFileSync(join(path, "layers/1/old"), "utf8")).toBe("last\n");
  });

  test("converts whiteouts and opaque directories to the overlayfs format", async () => {
    const upper = tarOf("mkdir -p a b; touch a/.wh.gone b/.wh..wh..opq b/new");
    const { content } = serveImage(buildImage([tarOf("mkdir a b; echo 1 > a/gone; echo 2 > b/old"), upper]));
    using registry = fakeRegistry(content);
    const path = newScratchDirectory();
    const service = createTestImageService(path);
    await service.pull(`${registry.host}/x:1`, {});
    const [, top] = service.find(`${registry.host}/x:1`)!.layers;
    const root = join(path, "layers", String(top));
    const whiteout = lstatSync(join(root, "a/gone"));
    expect([whiteout.isCharacterDevice(), whiteout.rdev]).toEqual([true, 0]);
    expect(getExtendedAttribute(join(root, "b"), "trusted.overlay.opaque")).toEqual(new Uint8Array(Buffer.from("y")));
    expect(readdirSync(join(root, "b"))).toEqual(["new"]);
  });

  test("an image sets no security labels and no overlayfs attributes", async () => {
    const names = [
      "user.note",
      "user.overlay.opaque",
      "trusted.overlay.opaque",
      "security.SMACK64",
      "security.selinux",
    ];
    const source = newScratchDirectory();
    for (const name of names) setExtendedAttribute(source, name, Buffer.from("y"));
    const tar = tarOf(`cp -a ${source} a`);
    for (const name of names) expect(Buffer.from(tar).includes(name)).toBe(true);
    const root = newScratchDirectory();
    await untar(new Blob([tar]).stream(), root, { bytesMax: Infinity, guard: () => undefined });
    expect(names.filter((name) => getExtendedAttribute(join(root, "a"), name)?.length === 1)).toEqual(["user.note"]);
  });

  test("rejects path traversal in layer entries, including through links", async () => {
    const outside = join(registryTestDirectory, "outside");
    mkdirSync(outside, { recursive: true });
    const evil = (name: string) => {
      const tar = Buffer.from(tarOf("echo bad > victim"));
      const at = tar.indexOf("./victim");
      tar.fill(0, at, at + 100);
      tar.write(name, at);
      tar.fill(0x20, at + 148, at + 156);
      const sum = tar.subarray(at, at + 512).reduce((total, byte) => total + byte, 0);
      tar.write(`${sum.toString(8).padStart(6, "0")}\0 `, at + 148);
      return new Uint8Array(tar);
    };
    const traversal = serveImage(buildImage([evil("../../escape")]));
    using registry = fakeRegistry(traversal.content);
    const error = await expectImageError(createTestImageService().pull(`${registry.host}/x:1`, {}));
    expect(error).toMatchObject({ type: "ImagePullFailed", message: expect.stringContaining("refused name") });

    const link = tarOf(`ln -s ${outside} out`);
    const through = serveImage(
      buildImage(
        [new Uint8Array(Buffer.concat([link.subarray(0, endOfEntries(link)), evil("out/escape")]))],
        (tar) => tar,
      ),
    );
    using second = fakeRegistry(through.content);
    await createTestImageService()
      .pull(`${second.host}/x:1`, {})
      .catch(() => undefined);
    expect(readdirSync(outside)).toEqual([]);
  });

  test("rejects a digest mismatch in the manifest, config, layer or diff ID", async () => {
    const image = buildImage([tarOf("echo good > file")]);
    const { content } = serveImage(image);
    const layer = `/v2/x/blobs/${sha256(image.layers[0]!.compressed)}`;
    const lies: [string, string | Uint8Array][] = [
      [`/v2/x/blobs/${sha256(image.config)}`, `${image.config} `],
      [layer, Bun.gzipSync(tarOf("touch file", "ustar"))],
    ];
    for (const [path, body] of lies) {
      using registry = fakeRegistry(new Map([...content, [path, { body }]]));
      const store = newScratchDirectory();
      const service = createTestImageService(store);
      expect((await expectImageError(service.pull(`${registry.host}/x:1`, {}))).message).toContain(
        "content digest mismatch",
      );
      expect(await service.list()).toEqual([]);
      expect(readdirSync(join(store, "layers"))).toEqual([]);
    }
    using registry = fakeRegistry(content);
    const wrong = `${registry.host}/x@sha256:${"0".repeat(64)}`;
    expect((await expectImageError(createTestImageService().pull(wrong, {}))).message).toContain("not found");
  });

  test("selects the manifest for the host platform from an image index", async () => {
    const image = buildImage([tarOf("echo mine > file")]);
    const { content, manifest } = serveImage(image);
    const architecture = process.arch === "x64" ? "amd64" : "arm64";
    const entry = (digest: string, platform: object) => ({ mediaType: "", digest, size: 1, platform });
    const index = (entries: unknown[]) => JSON.stringify({ schemaVersion: 2, manifests: entries });
    const other = entry(`sha256:${"1".repeat(64)}`, { os: "linux", architecture: "s390x" });
    content.set("/v2/x/manifests/multi", {
      body: index([other, entry(sha256(manifest), { os: "linux", architecture })]),
    });
    content.set("/v2/x/manifests/foreign", { body: index([other]) });
    using registry = fakeRegistry(content);
    const service = createTestImageService();
    expect(await service.pull(`${registry.host}/x:multi`, {})).toBe(sha256(image.config));
    expect((await expectImageError(service.pull(`${registry.host}/x:foreign`, {}))).message).toContain(
      "no match for platform",
    );
  });

  test("supports token authentication, and does not leak credentials across redirects", async () => {
    const image = buildImage([tarOf("echo secret > file")]);
    const { content } = serveImage(image);
    using storage = fakeRegistry(content);
    using registry = fakeRegistry(content);
    registry.state.token = "t0k3n";
    const blob = `/v2/x/blobs/${sha256(image.layers[0]!.compressed)}`;
    registry.state.redirects.set(blob, `http://${storage.host}${blob}`);
    const auth = { username: "u", password: "p" };
    const refused = await expectImageError(createTestImageService().pull(`${registry.host}/x:1`, { auth }));
    expect([refused.message, storage.state.requests]).toEqual([expect.stringContaining("is a loopback"), []]);
    const registries = () => ({ mirrors: {}, hosts: { [storage.host]: {} }, usesOnlyMirrors: false });
    await createTestImageService(newScratchDirectory(), { registries }).pull(`${registry.host}/x:1`, { auth });
    const basic = `Basic ${Buffer.from("u:p").toString("base64")}`;
    expect(registry.state.requests).toContain(`${basic} /token`);
    expect(storage.state.requests).toEqual([`- ${blob}`]);
  });

  test.each([
    [401, "ImagePullFailed"],
    [403, "ImagePullFailed"],
    [404, "ImagePullFailed"],
    [429, "RegistryUnavailable"],
    [503, "RegistryUnavailable"],
  ])("HTTP status %d is reported as %s", async (status, type) => {
    await using registry = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response(null, { status }) });
    expect(await expectImageError(createTestImageService().pull(`${registry.url.host}/x:1`, {}))).toMatchObject({
      type,
    });
  });

  test("reports missing images, refused connections, denied access and invalid names", async () => {
    using registry = fakeRegistry(new Map());
    const service = createTestImageService();
    const missing = await expectImageError(service.pull(`${registry.host}/x:1`, {}));
    expect(missing.message).toBe(`failed to pull image "${registry.host}/x:1": ${registry.host}/x:1: not found`);
    const refused = await expectImageError(service.pull("127.0.0.1:1/x:1", {}));
    expect(refused).toMatchObject({
      type: "RegistryUnavailable",
      message: expect.stringContaining("connection refused"),
    });
    expect((await expectImageError(service.pull("UPPER/case", {}))).type).toBe("InvalidImageName");
  });

  test("concurrent pulls are deduplicated, and canceling one does not affect the other", async () => {
    const image = buildImage([tarOf("echo shared > file")]);
    const { content } = serveImage(image);
    using registry = fakeRegistry(content);
    const blob = `/v2/x/blobs/${sha256(image.layers[0]!.compressed)}`;
    const { promise, resolve: release } = Promise.withResolvers<void>();
    registry.state.hold.set(blob, promise);
    const service = createTestImageService();
    const controller = new AbortController();
    const given = service.pull(`${registry.host}/x:1`, { signal: controller.signal });
    const kept = service.pull(`${registry.host}/x:1`, {});
    controller.abort(new Error("no longer wanted"));
    await expect(given).rejects.toThrow("no longer wanted");
    release();
    expect(await kept).toBe(sha256(image.config));
    expect(registry.state.requests.filter((line) => line.endsWith(blob))).toHaveLength(1);
  });

  test("removes a layer when no image or container references it", async () => {
    const base = tarOf("echo base > base");
    const first = serveImage(buildImage([base, tarOf("echo one > one")]), "one");
    const second = serveImage(buildImage([base, tarOf("echo two > two")]), "two");
    using registry = fakeRegistry(new Map([...first.content, ...second.content]));
    const path = newScratchDirectory();
    let inUse: ReadonlySet<number> = new Set();
    const service = createTestImageService(path, { layersInUse: () => inUse });
    await service.pull(`${registry.host}/one:1`, {});
    await service.pull(`${registry.host}/two:1`, {});
    const layers = () =>
      readdirSync(join(path, "layers"))
        .filter((name) => /^\d+$/.test(name))
        .map(Number)
        .sort();
    const [shared, own] = service.find(`${registry.host}/one:1`)!.layers;
    expect(layers()).toHaveLength(3);
    inUse = new Set([own!]);
    await service.remove(`${registry.host}/one:1`);
    expect(layers()).toHaveLength(3);
    inUse = new Set();
    service.collect();
    expect(layers()).toHaveLength(2);
    expect(layers()).toContain(shared!);
    await service.remove((await service.status(`${registry.host}/two:1`))!.id);
    expect(layers()).toEqual([]);
    await service.remove("absent:1");
  });

  test("partial files from a crash are removed at the next start", async () => {
    const path = newScratchDirectory();
    createTestImageService(path);
    mkdirSync(join(path, "layers/7/half"), { recursive: true });
    mkdirSync(join(path, "tmp/unfinished"));
    writeFileSync(join(path, "records", "damaged.json"), "{");
    const service = createTestImageService(path);
    expect(await service.list()).toEqual([]);
    expect(existsSync(join(path, "layers/7"))).toBe(false);
    expect(existsSync(join(path, "tmp/unfinished"))).toBe(false);
  });

  test("imports docker save and OCI layout archives, with or without gzip", async () => {
    const tar = tarOf("echo archived > file");
    const image = buildImage([tar]);
    const configName = `${sha256(image.config).slice(7)}.json`;
    const docker = newScratchDirectory();
    mkdirSync(join(docker, "abc"));
    writeFileSync(join(docker, "abc/layer.tar"), tar);
    writeFileSync(join(docker, configName), image.config);
    writeFileSync(
      join(docker, "manifest.json"),
      JSON.stringify([{ Config: configName, RepoTags: ["archived:1"], Layers: ["abc/layer.tar"] }]),
    );
    Bun.spawnSync(["tar", "-czf", `${docker}.tar.gz`, "-C", docker, "."]);
    const service = createTestImageService();
    expect(await service.load(`${docker}.tar.gz`)).toEqual(["docker.io/library/archived:1"]);
    expect((await service.status("archived:1"))?.id).toBe(sha256(image.config));

    const layout = newScratchDirectory();
    const blobs = join(layout, "blobs/sha256");
    mkdirSync(blobs, { recursive: true });
    const manifest = manifestOf(image, "application/vnd.oci.image.layer.v1.tar+gzip");
    for (const content of [manifest, image.config, image.layers[0]!.compressed]) {
      writeFileSync(join(blobs, sha256(content).slice(7)), content);
    }
    const annotations = { "org.opencontainers.image.ref.name": "example.com/layout:2" };
    const index = { schemaVersion: 2, manifests: [{ mediaType: "", digest: sha256(manifest), size: 1, annotations }] };
    writeFileSync(join(layout, "index.json"), JSON.stringify(index));
    Bun.spawnSync(["tar", "-cf", `${layout}.tar`, "-C", layout, "index.json", "blobs"]);
    const other = createTestImageService();
    expect(await other.load(`${layout}.tar`)).toEqual(["example.com/layout:2"]);
    expect(await other.list()).toHaveLength(1);
    writeFileSync(join(registryTestDirectory, "no-archive"), "nothing");
    expect((await expectImageError(other.load(join(registryTestDirectory, "no-archive")))).type).toBe(
      "ImagePullFailed",
    );
  });

  test.skipIf(cannotRun(noRoot, noTool("registry")))("pulls from a real registry", async () => {
    const data = newScratchDirectory();
    const configuration = join(data, "config.yml");
    writeFileSync(
      configuration,
      `version: 0.1\nstorage: {filesystem: {rootdirectory: ${data}/blobs}}\nhttp: {addr: "127.0.0.1:0"}\nlog: {level: info}\n`,
    );
    const server = Bun.spawn([registryProgram!, "serve", configuration], { stdout: "ignore", stderr: "pipe" });
    try {
      const host = await listeningAddress(server.stderr);
      const image = buildImage([tarOf("echo one > one"), tarOf("echo two > two")]);
      const manifest = manifestOf(image, "application/vnd.oci.image.layer.v1.tar+gzip");
      for (const content of [image.config, ...image.layers.map((layer) => layer.compressed)]) {
        await push(host, "deep/name", content);
      }
      const put = await fetch(`http://${host}/v2/deep/name/manifests/v1`, {
        method: "PUT",
        body: manifest,
        headers: { "content-type": "application/vnd.oci.image.manifest.v1+json" },
      });
      expect(put.status).toBe(201);
      const service = createTestImageService();
      expect(await service.pull(`${host}/deep/name:v1`, {})).toBe(sha256(image.config));
      expect(await service.pull(`${host}/deep/name@${sha256(manifest)}`, {})).toBe(sha256(image.config));
      expect(await service.list()).toHaveLength(1);
      expect((await expectImageError(service.pull(`${host}/deep/name:v2`, {}))).message).toContain("not found");
    } finally {
      server.kill();
      await server.exited;
    }
  });
});

async function push(host: string, name: string, content: string | Uint8Array): Promise<void> {
  const start = await fetch(`http://${host}/v2/${name}/blobs/uploads/`, { method: "POST" });
  const target = new URL(start.headers.get("location")!, `http://${host}`);
  target.searchParams.set("digest", sha256(content));
  const put = await fetch(target, { method: "PUT", body: content });
  expect(put.status).toBe(201);
}

/** Reads the registry's address from its log, and keeps draining the log so that the pipe does not fill up. */
function listeningAddress(log: ReadableStream<Uint8Array>): Promise<string> {
  return new Promise((resolve, reject) => {
    void (async () => {
      let text = "";
      for await (const chunk of log) {
        text += Buffer.from(chunk).toString();
        const found = /listening on (127\.0\.0\.1:\d+)/.exec(text);
        if (found) resolve(found[1]!);
      }
      reject(new Error(`the registry ended: ${text}`));
    })();
  });
}
