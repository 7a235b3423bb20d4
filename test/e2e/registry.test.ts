/** Images from a real registry (Debian's docker-registry), with and without a password. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cachedTool } from "#scripts/tools.ts";
import { eventually } from "../support/eventually.ts";
import { Cluster, obstacle } from "./harness.ts";
import { busyboxTar } from "./images.ts";
import { testFolder } from "../support/test-folder.ts";
import { cannotRun } from "../support/skip.ts";

const registryBinary = cachedTool("registry");
const why = obstacle ?? (registryBinary ? undefined : "docker-registry could not be fetched");

const user = "reader";
const password = "open sesame";

describe.skipIf(cannotRun(why))("registry", () => {
  const folder = testFolder();
  const registries = join(folder, "registries.yaml");
  const mirror = `
mirrors: { example.com: { endpoint: ["127.0.0.1:5002"], rewrite: { "^": tools/ } } }
configs: { "127.0.0.1:5002": { auth: { username: ${user}, password: ${password} } } }`;
  let cluster: Cluster;
  let open: Registry;
  let locked: Registry;

  beforeAll(async () => {
    writeFileSync(registries, mirror);
    cluster = new Cluster(["--private-registry", registries, "--disable-default-registry-endpoint", "true"]);
    open = await startRegistry({ port: 5000, folder: join(folder, "open") });
    locked = await startRegistry({ port: 5001, folder: join(folder, "locked"), htpasswd: true });
    await cluster.start();
    const tar = await busyboxTar();
    for (const registry of [open, locked]) await registry.push("tools/busybox", "1", tar);
  });

  afterAll(async () => {
    await Promise.all([open?.stop(), locked?.stop()]);
    await cluster?.[Symbol.asyncDispose]();
  });

  const pod = (name: string, image: string, extra: object = {}) =>
    JSON.stringify({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name },
      spec: {
        restartPolicy: "Never",
        containers: [{ name: "c", image, command: ["sh", "-c", "echo pulled and run"] }],
        ...extra,
      },
    });
  const finished = async (name: string) => {
    await cluster.must(["wait", `pod/${name}`, "--for=jsonpath={.status.phase}=Succeeded", "--timeout=30s"]);
    return cluster.must(["logs", name]);
  };

  test("images are pulled by tag and by digest", async () => {
    await cluster.must(["create", "-f", "-"], { stdin: pod("by-tag", "127.0.0.1:5000/tools/busybox:1") });
    expect(await finished("by-tag")).toBe("pulled and run\n");
    const imageId = await cluster.must([
      "get",
      "pod",
      "by-tag",
      "-o",
      "jsonpath={.status.containerStatuses[0].imageID}",
    ]);
    expect(imageId).toContain(open.digest);
    const reference = `127.0.0.1:5000/tools/busybox@${open.digest}`;
    await cluster.must(["create", "-f", "-"], { stdin: pod("by-digest", reference) });
    expect(await finished("by-digest")).toBe("pulled and run\n");
    expect(await cluster.must(["describe", "pod", "by-tag"])).toContain("Successfully pulled image");
  });

  test("a pod waits for a mirror that is down, and starts when it is back", async () => {
    await cluster.must(["create", "-f", "-"], { stdin: pod("mirrored", "example.com/busybox:1") });
    await eventually("the pod says why it waits", async () => {
      const waiting = await cluster.must(["get", "pod", "mirrored", "-o", "jsonpath={..waiting.message}"]);
      return /mirror 127.0.0.1:5002: .*connection refused/.test(waiting);
    });
    const back = await startRegistry({ port: 5002, folder: join(folder, "locked"), htpasswd: true });
    try {
      expect(await finished("mirrored")).toBe("pulled and run\n");
    } finally {
      await back.stop();
    }
  });

  test("a tag that does not exist gives an error", async () => {
    await cluster.must(["create", "-f", "-"], { stdin: pod("no-tag", "127.0.0.1:5000/tools/busybox:2") });
    const path = "jsonpath={.status.containerStatuses[0].state.waiting}";
    const waiting = await eventually("the pull failed", async () => {
      const text = await cluster.must(["get", "pod", "no-tag", "-o", path]);
      return /ErrImagePull|ImagePullBackOff/.test(text) ? text : undefined;
    });
    expect(waiting).toContain("not found");
  });

  test("a registry with a password needs imagePullSecrets", async () => {
    const image = "127.0.0.1:5001/tools/busybox:1";
    await cluster.must(["create", "-f", "-"], { stdin: pod("locked-out", image) });
    await eventually("the pull is refused", async () => {
      const events = await cluster.must(["describe", "pod", "locked-out"]);
      return /Failed to pull image.*no basic auth credentials/is.test(events);
    });
    await cluster.must([
      "create",
      "secret",
      "docker-registry",
      "pull",
      "--docker-server=127.0.0.1:5001",
      `--docker-username=${user}`,
      `--docker-password=${password}`,
    ]);
    const stdin = pod("let-in", image, { imagePullSecrets: [{ name: "pull" }] });
    await cluster.must(["create", "-f", "-"], { stdin });
    expect(await finished("let-in")).toBe("pulled and run\n");
  });
});

interface Registry {
  /** The digest of the last pushed manifest. */
  readonly digest: string;
  push(repository: string, tag: string, layer: Uint8Array<ArrayBuffer>): Promise<void>;
  stop(): Promise<void>;
}

async function startRegistry(options: {
  readonly port: number;
  readonly folder: string;
  readonly htpasswd?: boolean;
}): Promise<Registry> {
  const authFile = `${options.folder}.htpasswd`;
  const configFile = `${options.folder}.yml`;
  const auth = options.htpasswd ? `auth: { htpasswd: { realm: test, path: ${authFile} } }\n` : "";
  if (options.htpasswd) {
    const hash = await Bun.password.hash(password, { algorithm: "bcrypt", cost: 5 });
    writeFileSync(authFile, `${user}:${hash.replace("$2b$", "$2y$")}\n`);
  }
  writeFileSync(
    configFile,
    `version: 0.1\nlog: { level: error }\nstorage: { filesystem: { rootdirectory: ${options.folder} } }\n` +
      `http: { addr: "127.0.0.1:${options.port}" }\n${auth}`,
  );
  const child = Bun.spawn([registryBinary ?? "", "serve", configFile], {
    stdin: "ignore",
    stdout: "ignore",
    stderr: Bun.file(`${options.folder}.log`),
  });
  const base = `http://127.0.0.1:${options.port}/v2`;
  const headers = { Authorization: `Basic ${btoa(`${user}:${password}`)}` };
  await eventually("the registry answers", async () => {
    if (child.exitCode !== null) throw new Error(readFileSync(`${options.folder}.log`, "utf8"));
    return (await fetch(`${base}/`, { headers })).ok;
  });
  let digest = "";

  async function put(repository: string, content: Uint8Array<ArrayBuffer>): Promise<{ digest: string; size: number }> {
    const begun = await fetch(`${base}/${repository}/blobs/uploads/`, { method: "POST", headers });
    const target = new URL(begun.headers.get("Location") ?? "", base);
    const id = sha256(content);
    target.searchParams.set("digest", id);
    const done = await fetch(target, { method: "PUT", headers, body: content });
    if (done.status !== 201) throw new Error(`blob: HTTP ${done.status} ${await done.text()}`);
    return { digest: id, size: content.byteLength };
  }

  return {
    get digest() {
      return digest;
    },
    async push(repository, tag, tar) {
      const json = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));
      const config = {
        os: "linux",
        architecture: "amd64",
        config: {},
        rootfs: { type: "layers", diff_ids: [sha256(tar)] },
      };
      const manifest = json({
        schemaVersion: 2,
        mediaType: manifestType,
        config: {
          mediaType: "application/vnd.docker.container.image.v1+json",
          ...(await put(repository, json(config))),
        },
        layers: [
          {
            mediaType: "application/vnd.docker.image.rootfs.diff.tar.gzip",
            ...(await put(repository, Bun.gzipSync(tar))),
          },
        ],
      });
      const done = await fetch(`${base}/${repository}/manifests/${tag}`, {
        method: "PUT",
        headers: { ...headers, "Content-Type": manifestType },
        body: manifest,
      });
      if (done.status !== 201) throw new Error(`manifest: HTTP ${done.status} ${await done.text()}`);
      digest = sha256(manifest);
    },
    async stop() {
      child.kill();
      await child.exited;
    },
  };
}

const manifestType = "application/vnd.docker.distribution.manifest.v2+json";

function sha256(content: Uint8Array): string {
  return `sha256:${new Bun.CryptoHasher("sha256").update(content).digest("hex")}`;
}
