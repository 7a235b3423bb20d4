/** Builds one multi-architecture OCI image that contains Debian's C library and the binary. */
import { createWriteStream } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { sha256OfFile } from "#cluster/upgrade/io.ts";
import { type ArchiveBlob, type ImageToWrite, writeArchive } from "#node/runtime/images/archive-writer.ts";
import { rootfsTar } from "#node/runtime/images/build-self.ts";
import { unpackDebianPackages } from "../debian.ts";
import { mustRun } from "../run.ts";
import { noticesName, type ReleasePlan } from "./plan.ts";
import { type Platform, binaryNameOf } from "./platforms.ts";

export async function makeReleaseImage(plan: ReleasePlan): Promise<void> {
  const images: ImageToWrite[] = [];
  for (const platform of plan.platforms) if (platform.os === "linux") images.push(await imageFor(platform, plan));
  const archive = writeArchive(images, { indexName: plan.image });
  await pipeline(Readable.from(archive), createWriteStream(join(plan.directory, `kubun-${plan.version}-image.tar`)));
}

async function imageFor(platform: Platform, plan: ReleasePlan): Promise<ImageToWrite> {
  const { architecture } = platform;
  const { work, directory, version, repository } = plan;
  const files = new Map([
    ["/usr/bin/agent", join(directory, binaryNameOf(platform))],
    ["/usr/share/doc/kubun/LICENSE", "LICENSE"],
    [`/usr/share/doc/kubun/${noticesName}`, join(directory, noticesName)],
  ]);
  const layers = [
    await layerOf(await libraryTar(architecture, work), join(work, `libc-${architecture}.tar.gz`)),
    await layerOf(rootfsTar(files), join(work, `agent-${architecture}.tar.gz`)),
  ];
  const labels = { title: "kubun", version, licenses: "Apache-2.0", ...(repository && { source: repository }) };
  const config = JSON.stringify({
    os: "linux",
    architecture,
    created: plan.time,
    config: {
      Entrypoint: ["/usr/bin/agent"],
      Env: ["PATH=/usr/bin"],
      Labels: Object.fromEntries(
        Object.entries(labels).map(([key, value]) => [`org.opencontainers.image.${key}`, value]),
      ),
    },
    rootfs: { type: "layers", diff_ids: layers.map(({ diffId }) => diffId) },
  });
  return {
    // Docker versions without image index support need a tag per architecture.
    references: [`${plan.image}-${architecture}`],
    platform: { os: "linux", architecture },
    config: { digest: `sha256:${Bun.SHA256.hash(config, "hex")}`, content: new Blob([config]) },
    layers,
  };
}

/** The package includes its license notice, and a dpkg status entry from which scanners read its version. */
async function libraryTar(architecture: string, work: string): Promise<AsyncIterable<Uint8Array>> {
  const into = join(work, `libc-${architecture}`);
  // Later releases of Debian expect /lib to be a link.
  await unpackDebianPackages({ packages: ["libc6"], suite: "bookworm", architecture, withStatus: true, into });
  const plain = ["--sort=name", "--mtime=@0", "--owner=0", "--group=0", "--numeric-owner", "--exclude=gconv"];
  await mustRun(["tar", ...plain, "-C", into, "-cf", `${into}.tar`, "."]);
  return Bun.file(`${into}.tar`).stream();
}

async function layerOf(tar: AsyncIterable<Uint8Array>, path: string): Promise<ArchiveBlob & { diffId: string }> {
  const hasher = new Bun.CryptoHasher("sha256");
  async function* hashed() {
    for await (const chunk of tar) {
      hasher.update(chunk);
      yield chunk;
    }
  }
  await pipeline(Readable.from(hashed()), createGzip(), createWriteStream(path));
  return {
    digest: `sha256:${await sha256OfFile(path)}`,
    content: Bun.file(path),
    diffId: `sha256:${hasher.digest("hex")}`,
  };
}
