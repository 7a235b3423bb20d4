/** The oldest accepted restic and the newest, with each kind of target. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { createRestic, serveRepository } from "#features/backup/restic/io.ts";
import { fastResticDirectory } from "#scripts/test/fast-restic.ts";
import { cachedTool } from "#scripts/tools.ts";
import { freePort } from "../support/free-ports.ts";
import { cannotRun, noCondaPackage, noRoot, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { s3Keys, sharedDirectory, startMinio, startProgram, startSshd } from "./programs.ts";

interface Target {
  readonly urlOf: (name: string) => string;
  readonly credentials?: Record<string, string>;
}

const stack = new AsyncDisposableStack();
const targets = new Map<string, Target>();
const root = sharedDirectory();
let bucket: Bun.S3Client;

async function startRestServer(...flags: string[]): Promise<Target> {
  const port = freePort();
  const command = [cachedTool("rest-server")!, "--no-auth", `--path=${root}`, `--listen=127.0.0.1:${port}`, ...flags];
  const { origin } = stack.use(await startProgram(command, port));
  return { urlOf: (name) => `rest:${origin}/${name}/` };
}

async function startTargets(): Promise<void> {
  const minio = stack.use(await startMinio());
  await minio.request(`${minio.origin}/bucket`, { method: "PUT" });
  bucket = new Bun.S3Client({ ...s3Keys, endpoint: minio.origin, bucket: "bucket" });
  const node = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch(request) {
      const [, name, ...rest] = new URL(request.url).pathname.split("/");
      return serveRepository(request, rest.join("/"), { directory: join(root, name!), access: "full" });
    },
  });
  stack.defer(() => node.stop(true));
  const sshd = stack.use(await startSshd());
  const credentials = { AWS_ACCESS_KEY_ID: s3Keys.accessKeyId, AWS_SECRET_ACCESS_KEY: s3Keys.secretAccessKey };
  targets
    .set("directory", { urlOf: (name) => join(root, name) })
    .set("node", { urlOf: (name) => `rest:${node.url.origin}/${name}/` })
    .set("REST", await startRestServer())
    .set("append-only", await startRestServer("--append-only"))
    .set("S3", { urlOf: (name) => `s3:${minio.origin}/bucket/${name}`, credentials })
    .set("SFTP", { urlOf: (name) => `${sshd.origin}/${root}/${name}`, credentials: sshd.credentials });
}

/** Returns a repository's files of one type, the largest first. */
async function filesOf(kind: string, name: string, type: string) {
  const keys =
    kind === "S3"
      ? (await bucket.list({ prefix: `${name}/${type}/` })).contents!.map(({ key }) => key)
      : [...new Bun.Glob(`${name}/${type}/**`).scanSync(root)];
  const files = keys.map((key) => (kind === "S3" ? bucket.file(key) : Bun.file(join(root, key))));
  const sized = await Promise.all(files.map(async (file) => ({ file, size: (await file.stat()).size })));
  return sized.sort((a, b) => b.size - a.size).map(({ file }) => file);
}

function setUp(kind: string) {
  const name = randomBytes(6).toString("hex");
  const { urlOf, credentials = {} } = targets.get(kind)!;
  const open = (password = "secret") =>
    createRestic({ directory: testDirectory() }).open(
      { url: urlOf(name), label: "it", password: btoa(password), credentials },
      new AbortController().signal,
    );
  const [volume, restored] = [0, 1].map(() => fs.mkdirSync(join(testDirectory(), "volume"), { recursive: true })!) as [
    string,
    string,
  ];
  function save(file: string) {
    fs.writeFileSync(join(volume, file), randomBytes(20_000));
    return open().saveDirectory(volume, { host: "m1", tags: ["a=b"] });
  }
  return { name, open, save, restored };
}

const kinds = ["directory", "node", "REST", "S3", "SFTP"];
describe.skipIf(
  cannotRun(
    noRoot,
    !Bun.which("ssh") && "ssh is not installed",
    ...(["restic-newest", "rest-server", "sshd"] as const).map(noTool),
    noCondaPackage("minio-server"),
  ),
)("restic", () => {
  beforeAll(startTargets);
  afterAll(() => stack.disposeAsync());

  describe.each(["installed", "newest"])("%s", (version) => {
    const { PATH } = process.env;
    beforeAll(() => {
      const directory = version === "newest" ? dirname(cachedTool("restic-newest")!) : fastResticDirectory;
      process.env.PATH = `${directory}:${PATH}`;
    });
    afterAll(() => {
      process.env.PATH = PATH;
    });

    test.concurrent.each(kinds)("saves, restores and deletes, and names each failure: %s", async (kind) => {
      const { open, save, restored } = setUp(kind);
      await expect(open().keyDigest()).rejects.toMatchObject({ reason: "NoRepository" });
      await open().init();
      await expect(open("other").keyDigest()).rejects.toMatchObject({ reason: "WrongPassword" });
      const { snapshotId } = await save("file");
      await open().restore(snapshotId, restored);
      expect([fs.readdirSync(restored), await open().check()]).toEqual([["file"], { files: [], lacksBlobs: false }]);
      await open().forget([snapshotId]);
      await open().prune();
      expect(await open().snapshots()).toEqual([]);
    });

    const faults = kinds.flatMap((kind) => ["missing", "truncated"].map((fault) => [fault, kind]));
    const damage = (file: Bun.BunFile | Bun.S3File, fault: string) =>
      fault === "missing" ? file.delete() : file.write("cut");

    test.concurrent.each(faults)("restores the rest beside a %s pack: %s", async (fault, kind) => {
      const { name, open, save, restored } = setUp(kind);
      await open().init();
      await save("lost");
      const [pack] = await filesOf(kind, name, "data");
      const { snapshotId } = await save("intact");
      await damage(pack!, fault);
      expect(await open().restoreReadable(snapshotId, restored)).toEqual(["lost"]);
      expect(fs.readdirSync(restored)).toEqual(["intact"]);
      expect((await open().check()).files).toMatchObject([{ type: "data" }]);
    });

    test.concurrent.each(faults)("finds a snapshot with a %s tree incomplete: %s", async (fault, kind) => {
      const { name, open, save } = setUp(kind);
      await open().init();
      const { snapshotId } = await save("file");
      await damage((await filesOf(kind, name, "data"))[1]!, fault);
      expect(await open().isComplete(snapshotId)).toBe(false);
    });

    test.concurrent("does not report a deletion that an append-only target has refused", async () => {
      const { open, save } = setUp("append-only");
      await open().init();
      await expect(open().forget([(await save("file")).snapshotId])).rejects.toThrow("403");
    });

    test.concurrent("explains a failed backup in plain words", async () => {
      const { name, open, save } = setUp("directory");
      await open().init();
      await save("file");
      await (await filesOf("directory", name, "index"))[0]!.write("");
      const message = await save("other").catch((error: Error) => error.message);
      expect(message).toContain("index");
      expect(message).not.toMatch(/message_type|\.go:|\\u003c/);
    });
  });
});
