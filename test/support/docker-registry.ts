/** Debian's docker-registry on the loopback address, for a test or a benchmark. It needs the tool `registry`. */
import { readFileSync, writeFileSync } from "node:fs";
import { cachedTool } from "#scripts/tools.ts";
import { eventually } from "./eventually.ts";

/** Credentials for a registry with `htpasswd`. */
export const registryUser = "reader";
export const registryPassword = "open sesame";

export interface Registry extends AsyncDisposable {
  /** The digest of the last pushed manifest. */
  readonly digest: string;
  push(repository: string, tag: string, layer: Uint8Array<ArrayBuffer>): Promise<void>;
}

export async function startRegistry(options: {
  readonly port: number;
  readonly directory: string;
  readonly htpasswd?: boolean;
}): Promise<Registry> {
  const authFile = `${options.directory}.htpasswd`;
  const configFile = `${options.directory}.yml`;
  const auth = options.htpasswd ? `auth: { htpasswd: { realm: test, path: ${authFile} } }\n` : "";
  if (options.htpasswd) {
    const hash = await Bun.password.hash(registryPassword, { algorithm: "bcrypt", cost: 5 });
    writeFileSync(authFile, `${registryUser}:${hash.replace("$2b$", "$2y$")}\n`);
  }
  writeFileSync(
    configFile,
    `version: 0.1\nlog: { level: error }\nstorage: { filesystem: { rootdirectory: ${options.directory} } }\n` +
      `http: { addr: "127.0.0.1:${options.port}" }\n${auth}`,
  );
  const child = Bun.spawn([cachedTool("registry")!, "serve", configFile], {
    stdin: "ignore",
    stdout: "ignore",
    stderr: Bun.file(`${options.directory}.log`),
  });
  const base = `http://127.0.0.1:${options.port}/v2`;
  const headers = { Authorization: `Basic ${btoa(`${registryUser}:${registryPassword}`)}` };
  await eventually("the registry answers", async () => {
    if (child.exitCode !== null) throw new Error(readFileSync(`${options.directory}.log`, "utf8"));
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
    async [Symbol.asyncDispose]() {
      child.kill();
      await child.exited;
    },
  };
}

const manifestType = "application/vnd.docker.distribution.manifest.v2+json";

function sha256(content: Uint8Array): string {
  return `sha256:${new Bun.CryptoHasher("sha256").update(content).digest("hex")}`;
}
