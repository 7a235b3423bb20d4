/** An image keeps a valid OCI manifest and its digest, whichever way it enters and leaves the cluster. */
import { describe, expect, test } from "bun:test";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { clusterImageNameOf, clusterImages, pinnedDigestOf } from "#api/index.ts";
import type { Io } from "#cli/index.ts";
import { uploadImageArchive } from "#features/registry/cli/send-archive.ts";
import { mustRun } from "#scripts/run.ts";
import { until } from "../../support/eventually.ts";
import { buildImage, manifestOf, newScratchDirectory, sha256, tarOf } from "../../support/registry.ts";
import { cannotRun, noRoot } from "../../support/skip.ts";
import { fileOf, type ImageCluster, startCluster } from "./cluster.ts";

const name = "example.com/web:1";
const image = buildImage([tarOf("printf one > file"), tarOf("touch other")]);
const blobs = [image.config, ...image.layers.map(({ compressed }) => compressed)];
const pathOf = (blob: string | Uint8Array) => `blobs/sha256/${sha256(blob).slice("sha256:".length)}`;

const ociType = "application/vnd.oci.image.manifest.v1+json";
const dockerType = "application/vnd.docker.distribution.manifest.v2+json";
const canonical = manifestOf(image, "application/vnd.oci.image.layer.v1.tar+gzip");
const changed = (fields: object) => JSON.stringify({ ...JSON.parse(canonical), ...fields }, undefined, 3);
const annotated = changed({ annotations: { "org.opencontainers.image.revision": "1a2b3c" } });
const ofDocker = changed({ mediaType: dockerType });
const withoutTypes = JSON.stringify(JSON.parse(canonical), ["schemaVersion", "config", "layers", "digest", "size"]);

const descriptorOf = (text: string) => ({
  mediaType: JSON.parse(text).mediaType,
  digest: sha256(text),
  size: text.length,
});
const indexOf = (...manifests: object[]) =>
  JSON.stringify({ schemaVersion: 2, mediaType: "application/vnd.oci.image.index.v1+json", manifests });
const multiPlatform = indexOf(
  { ...descriptorOf(changed({ absent: true })), platform: { os: "linux", architecture: "s390x" } },
  { ...descriptorOf(annotated), platform: { os: "linux", architecture: JSON.parse(image.config).architecture } },
);

/** `documents` are the layout's manifests and indexes, the outermost first. */
function archiveOf(documents: readonly string[], { hasDockerManifest = false } = {}): string {
  const directory = newScratchDirectory();
  const write = (path: string, content: string | Uint8Array) => writeFileSync(join(directory, path), content);
  mkdirSync(join(directory, "blobs/sha256"), { recursive: true });
  for (const blob of [...blobs, ...documents]) write(pathOf(blob), blob);

  const [top] = documents;
  if (top) write("index.json", indexOf({ ...descriptorOf(top), annotations: { "io.containerd.image.name": name } }));
  const [Config, ...Layers] = blobs.map(pathOf);
  if (hasDockerManifest) write("manifest.json", JSON.stringify([{ Config, RepoTags: [name], Layers }]));
  writeFileSync(`${directory}.tar`, tarOf(`cp -r ${directory}/* .`));
  return `${directory}.tar`;
}

const loaders = {
  "on a node": ({ node }: ImageCluster, path: string) =>
    node("s1").shared.publishing((hooks) => node("s1").images.load(path, hooks)),
  "from a laptop": ({ administrator }: ImageCluster, path: string) =>
    uploadImageArchive({ error: () => undefined } as unknown as Io, { client: administrator }, path),
};

async function pinnedDigestIn({ administrator, node }: ImageCluster): Promise<string> {
  const entryName = clusterImageNameOf(name, node("s1").images.architecture);
  return pinnedDigestOf((await administrator.get(clusterImages, { name: entryName })).spec);
}

async function readIndex(archive: string) {
  const directory = newScratchDirectory();
  await mustRun(["tar", "-xf", archive, "-C", directory]);
  const read = (path: string) => readFileSync(join(directory, path), "utf8");
  const entries: { mediaType: string; digest: string; annotations: Record<string, string> }[] = JSON.parse(
    read("index.json"),
  ).manifests;
  return entries.map(({ mediaType, digest, annotations }) => ({
    name: annotations["io.containerd.image.name"],
    mediaType,
    manifest: read(`blobs/${digest.replace(":", "/")}`),
  }));
}

describe.skipIf(cannotRun(noRoot)).each(Object.entries(loaders))("an image that is loaded %s", (_, load) => {
  const withDocker = { hasDockerManifest: true };
  test.each([
    ["an OCI layout", () => archiveOf([annotated]), annotated, ociType],
    ["a layout with a Docker manifest", () => archiveOf([ofDocker]), ofDocker, dockerType],
    ["Docker 25's archive", () => archiveOf([annotated], withDocker), annotated, ociType],
    ["a multi-platform archive", () => archiveOf([multiPlatform, annotated], withDocker), annotated, ociType],
    ["an archive without a manifest", () => archiveOf([], withDocker), canonical, ociType],
    ["a layout whose manifest is invalid", () => archiveOf([withoutTypes]), canonical, ociType],
  ])(
    "from %s is saved with a valid manifest, under the digest that pods use",
    async (_, create, manifest, mediaType) => {
      await using cluster = await startCluster(["s1"]);
      const { shared, textOf } = cluster.node("s1");
      await load(cluster, create());
      expect(await pinnedDigestIn(cluster)).toBe(sha256(manifest));

      const byDigest = `example.com/web@${sha256(manifest)}`;
      const saved = await fileOf(shared.archive([name]));
      expect(await readIndex(saved)).toEqual([name, byDigest].map((name) => ({ name, mediaType, manifest })));
      const untagged = await fileOf(shared.archive([byDigest]));

      await shared.remove(name);
      await load(cluster, saved);
      expect(await pinnedDigestIn(cluster)).toBe(sha256(manifest));

      for (const each of [name, byDigest]) await shared.remove(each);
      await load(cluster, untagged);
      await until(() => textOf(byDigest) === "one");
    },
  );
});
