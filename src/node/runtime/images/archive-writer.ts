/** Writes images as an OCI layout that also has Docker's `manifest.json`, as `docker save` does. */
import { fileEntry, type NewTarEntry, writeTar } from "#lib/tar/index.ts";

export interface ArchiveBlob {
  readonly digest: string;
  readonly content: Blob;
}

export interface ImageToWrite {
  /** Fully qualified names. */
  readonly references: readonly string[];
  readonly config: ArchiveBlob;
  readonly layers: readonly ArchiveBlob[];
  /** The manifest as it was loaded or pushed, so that a restored image has the same digest. */
  readonly originalManifest?: ArchiveBlob | undefined;
  /** Required only for an image in an index. */
  readonly platform?: { readonly os: string; readonly architecture: string };
}

const mediaTypeOf = (suffix: string): string => `application/vnd.oci.image.${suffix}`;
const pathOf = ({ digest }: ArchiveBlob): string => `blobs/${digest.replace(":", "/")}`;
const jsonEntry = (name: string, value: unknown) => fileEntry(name, 0o644, Buffer.from(JSON.stringify(value)));

/**
 * Writes an archive. Blobs are unchanged, so an image keeps its digest when it is loaded again. With `indexName`, the
 * images become the platforms of one index with that name, and the images' own names appear only in `manifest.json`.
 */
export async function* writeArchive(
  images: readonly ImageToWrite[],
  { indexName }: { readonly indexName?: string } = {},
): AsyncIterable<Uint8Array> {
  const blobs = new Map<string, ArchiveBlob>();
  const describe = (blob: ArchiveBlob, type: string) => {
    blobs.set(blob.digest, blob);
    return { mediaType: mediaTypeOf(type), digest: blob.digest, size: blob.content.size };
  };
  const describeJson = (fields: object, type: string) => {
    const text = JSON.stringify({ schemaVersion: 2, mediaType: mediaTypeOf(type), ...fields });
    return describe({ digest: `sha256:${Bun.SHA256.hash(text, "hex")}`, content: new Blob([text]) }, type);
  };
  const described: object[] = [];
  for (const { platform, ...image } of images) {
    const layers: object[] = [];
    for (const layer of image.layers) layers.push(describe(layer, `layer.v1.tar${await compressionOf(layer)}`));
    const config = describe(image.config, "config.v1+json");
    const type = "manifest.v1+json";
    const manifest = image.originalManifest
      ? describe(image.originalManifest, type)
      : describeJson({ config, layers }, type);
    described.push({ ...manifest, ...(platform && { platform }) });
  }
  const manifests =
    indexName === undefined
      ? images.flatMap(({ references }, at) => references.map((reference) => named(described[at]!, reference)))
      : [named(describeJson({ manifests: described }, "index.v1+json"), indexName)];
  const forDocker = images.map(({ references, config, layers }) => ({
    Config: pathOf(config),
    RepoTags: references.filter((name) => !name.includes("@")),
    Layers: layers.map(pathOf),
  }));
  yield* writeTar([
    ...["blobs", "blobs/sha256"].map((name): NewTarEntry => ({ type: "directory", name, mode: 0o755 })),
    ...[...blobs.values()].map(blobEntry),
    // Write these files last, so that a truncated archive cannot be loaded.
    jsonEntry("oci-layout", { imageLayoutVersion: "1.0.0" }),
    jsonEntry("index.json", { schemaVersion: 2, mediaType: mediaTypeOf("index.v1+json"), manifests }),
    jsonEntry("manifest.json", forDocker),
  ]);
}

function named(descriptor: object, reference: string): object {
  const tag = reference.slice(reference.lastIndexOf(":") + 1);
  return {
    ...descriptor,
    annotations: { "io.containerd.image.name": reference, "org.opencontainers.image.ref.name": tag },
  };
}

async function compressionOf({ content }: ArchiveBlob): Promise<string> {
  const head = Buffer.from(await content.slice(0, 4).arrayBuffer()).toString("hex");
  if (head.startsWith("1f8b")) return "+gzip";
  return head === "28b52ffd" ? "+zstd" : "";
}

function blobEntry(blob: ArchiveBlob): NewTarEntry {
  return { type: "file", name: pathOf(blob), mode: 0o644, size: blob.content.size, read: () => readVerified(blob) };
}

async function* readVerified({ digest, content }: ArchiveBlob): AsyncIterable<Uint8Array> {
  const hasher = new Bun.CryptoHasher("sha256");
  for await (const chunk of content.stream()) {
    hasher.update(chunk);
    yield chunk;
  }
  if (`sha256:${hasher.digest("hex")}` === digest) return;
  throw new Error(`the file ${digest} is damaged on this node; check its disk, and save the image on another node`);
}
