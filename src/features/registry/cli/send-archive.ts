/** Uploads the images in an archive to a server's registry, skipping layers that the registry already has. */
import { ApiError, imageNamespaceOf } from "#api/index.ts";
import type { Session } from "#cli/connection/index.ts";
import { type Io, UsageError, withProgress } from "#cli/index.ts";
import { formatBytes, streamFromChunks } from "#lib/base/index.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import {
  digestOf,
  formatManifest,
  type ImageBlobs,
  imageNameHeader,
  manifestMediaTypes,
  mediaTypeOfLayer,
  mediaTypeOfManifest,
} from "#node/runtime/images/index.ts";
import { type ArchivedManifest, ImageArchive } from "#node/runtime/images/io.ts";

export interface ArchiveUploadResult {
  readonly names: readonly string[];
  /** The digest that each name now has. */
  readonly digests: ReadonlyMap<string, string>;
  readonly sentBytes: number;
}

const [indexType] = manifestMediaTypes;

/** @param rename maps the names of an image in the archive to its names in the cluster */
export async function uploadImageArchive(
  io: Io,
  { client }: Pick<Session, "client">,
  path: string,
  rename = (names: readonly string[]) => names,
): Promise<ArchiveUploadResult> {
  using directory = temporaryDirectory("kubun-image-");
  using archive = await ImageArchive.open(path, directory.path);
  const images = (await archive.images()).map((image) => ({ ...image, names: rename(image.names) }));
  if (images.some(({ names }) => names.length === 0)) {
    throw new UsageError("an image in the archive has no name; save it by name and tag, not by ID");
  }
  return await withProgress(io, "sending", async ({ update }) => {
    const digests = new Map<string, string>();
    let sentBytes = 0;
    const onSent = (bytes: number) => update(`sending: ${formatBytes((sentBytes += bytes))}`);
    for (const image of images) {
      for (const [namespace, names] of Map.groupBy(image.names, imageNamespaceOf)) {
        const sender = new Sender(client, archive, namespace, onSent);
        const { digest } = await sender.sendManifest(image.manifest, { [imageNameHeader]: names.join() });
        for (const name of names) digests.set(name, digest);
      }
    }
    return { names: [...digests.keys()], digests, sentBytes };
  });
}

type BlobDescriptor = ImageBlobs["config"];
type Descriptor = ImageBlobs["layers"][number];

class Sender {
  readonly #repository: string;
  readonly #client: Session["client"];
  readonly #archive: ImageArchive;
  readonly #onSent: (bytes: number) => void;

  constructor(
    client: Session["client"],
    archive: ImageArchive,
    namespace: string | undefined,
    onSent: (bytes: number) => void,
  ) {
    // Image names are sent in a header, so only the repository's namespace matters.
    this.#repository = namespace === undefined ? "/v2/loads" : `/v2/ns/${namespace}/loads`;
    this.#client = client;
    this.#archive = archive;
    this.#onSent = onSent;
  }

  async sendManifest(archived: ArchivedManifest, headers: Readonly<Record<string, string>> = {}): Promise<Descriptor> {
    if (archived.type === "manifest") {
      const layers: Descriptor[] = [];
      for (const { digest } of archived.manifest.layers) {
        const blob = await this.#sendBlob(digest);
        // A blob that has the digest of Docker's list is uncompressed, whatever the archive holds.
        const head =
          archived.text === "" && blob.digest === digest ? new Uint8Array() : await this.#archive.head(digest);
        layers.push({ ...blob, mediaType: mediaTypeOfLayer(head) });
      }
      const config = await this.#sendBlob(archived.manifest.config.digest);
      const body = formatManifest({ config, layers }, archived.text);
      return this.#put(body, mediaTypeOfManifest(body), headers);
    }

    // An index may list platforms and attestations that are not in the archive.
    const present = archived.manifests.filter(
      ({ platform, digest }) => platform?.os !== "unknown" && this.#archive.has(digest),
    );
    const [only] = present;
    if (only && present.length === 1) return this.sendManifest(await this.#archive.manifest(only.digest), headers);
    const manifests: object[] = [];
    for (const { digest, platform } of present)
      manifests.push({ ...(await this.sendManifest(await this.#archive.manifest(digest))), platform });
    return this.#put(JSON.stringify({ schemaVersion: 2, mediaType: indexType, manifests }), indexType, headers);
  }

  async #put(body: string, mediaType: string, headers: Readonly<Record<string, string>>): Promise<Descriptor> {
    const digest = digestOf(body);
    await this.#client.raw(`${this.#repository}/manifests/${digest}`, {
      method: "PUT",
      body,
      headers: { ...headers, "content-type": mediaType },
    });
    return { mediaType, digest, size: Buffer.byteLength(body) };
  }

  /** A Docker archive identifies a layer by its uncompressed digest, even if the file is compressed. */
  async #sendBlob(named: string): Promise<BlobDescriptor> {
    const known = await this.#find(named);
    if (known) return known;
    const hasher = new Bun.CryptoHasher("sha256");
    let size = 0;
    for await (const chunk of this.#archive.blob(named)) {
      hasher.update(chunk);
      size += chunk.length;
    }
    const digest = `sha256:${hasher.digest("hex")}`;
    if (digest !== named && (await this.#find(digest))) return { digest, size };
    const headers = { "content-type": "application/octet-stream" };
    await this.#client.raw(`${this.#repository}/blobs/uploads/?digest=${digest}`, {
      method: "POST",
      headers,
      body: streamFromChunks(this.#counted(named)),
    });
    return { digest, size };
  }

  async *#counted(digest: string): AsyncIterable<Uint8Array> {
    for await (const chunk of this.#archive.blob(digest)) {
      this.#onSent(chunk.length);
      yield chunk;
    }
  }

  /** A HEAD response has no error message, so other errors are left for the following upload to report. */
  async #find(digest: string): Promise<BlobDescriptor | undefined> {
    try {
      const { headers } = await this.#client.raw(`${this.#repository}/blobs/${digest}`, { method: "HEAD" });
      return { digest, size: Number(headers.get("content-length")) };
    } catch (error) {
      if (error instanceof ApiError) return undefined;
      throw error;
    }
  }
}
