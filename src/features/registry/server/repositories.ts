/**
 * Implements pull and push from the OCI Distribution Specification 1.1 (docs/internals/images.md#the-registry).
 * Requests arrive already authenticated and authorized by the API server. A pushed image is loaded on this node, and
 * its ClusterImages are written as the caller.
 */
import { readdirSync } from "node:fs";
import type { Client } from "#api/client/index.ts";
import { namespaceImagePrefix } from "#api/index.ts";
import { concatBytes, type DiskReserve, errorMessage, isDiskGuardRefusal, type World } from "#lib/base/index.ts";
import type { ImageCommands } from "#node/images/index.ts";
import {
  digestOf,
  digestPattern,
  normalizeImageName,
  imageNameHeader,
  localRegistry,
  manifestMediaTypes,
} from "#node/runtime/images/index.ts";
import { RegistryContentStore } from "./content.ts";
import { RegistryError } from "./errors.ts";
import { manifestBytesMax, type ManifestPush, ManifestService } from "./manifests.ts";
import { BlobUploads } from "./uploads.ts";
import { QuotaExceededError } from "./quota.ts";

export interface RegistryOptions {
  readonly world: World;
  readonly directory: string;
  /** Returns the free space that uploads must leave. */
  readonly diskReserves?: () => readonly DiskReserve[];
  readonly images: ImageCommands;
  readonly nodeName: string;
  readonly architecture: string;
}

interface Call {
  readonly request: Request;
  readonly caller: Client;
  readonly readQuota: ManifestPush["readQuota"];
  readonly url: URL;
  readonly repository: string;
  /** The last path segment: a digest, a tag or an upload ID. */
  readonly last: string;
}

const pathPattern = /^\/v2\/(.+)\/(blobs\/uploads|blobs|manifests|tags)\/([^/]*)$/;

/** Each route is a method plus the path segment after the repository. HEAD is handled like GET. */
export const registryRoutes = [
  "GET blobs",
  "POST blobs/uploads",
  "GET blobs/uploads",
  "PATCH blobs/uploads",
  "PUT blobs/uploads",
  "DELETE blobs/uploads",
  "GET manifests",
  "PUT manifests",
  "DELETE manifests",
  "GET tags",
] as const;

/** Either the cluster-wide repositories, or those of one namespace, which see no other blobs. */
export class Repositories {
  readonly #content: RegistryContentStore;
  readonly #uploads: BlobUploads;
  readonly #manifests: ManifestService;
  /** What all image names begin with, for a namespace. */
  readonly #prefix: string | undefined;

  constructor(options: RegistryOptions, namespace?: string) {
    const { world, directory, diskReserves, nodeName, architecture } = options;
    this.#prefix = namespace && namespaceImagePrefix(namespace);
    const images = { ...options.images, blobPath: (digest: string) => options.images.blobPath(digest, this.#prefix) };
    this.#content = new RegistryContentStore(directory, world.clock, images, diskReserves);
    this.#uploads = new BlobUploads(world, this.#content.uploadDir, this.#content.newGuard);
    this.#manifests = new ManifestService({
      clock: world.clock,
      content: this.#content,
      images,
      nodeName,
      architecture,
      namespace,
    });
  }

  collect(): Promise<void> {
    return this.#manifests.collect();
  }

  get content(): Pick<RegistryContentStore, "scrub" | "damagedTags"> {
    return this.#content;
  }

  get isEmpty(): boolean {
    return (
      this.#content.tags.size === 0 && this.#uploads.count === 0 && readdirSync(this.#content.blobDir).length === 0
    );
  }

  stop(): void {
    this.#uploads.stop();
  }

  /** `caller` writes the ClusterImages. Rejects with RegistryError or the API server's error. */
  async handle(request: Request, caller: Client, readQuota?: Call["readQuota"]): Promise<Response> {
    try {
      return await this.#route(request, caller, readQuota);
    } catch (error) {
      const isDiskFull = isDiskGuardRefusal(error);
      if (isDiskFull || error instanceof QuotaExceededError) {
        // Neither the rejected push nor the leftovers of pruned images may block the next push.
        await this.collect();
        this.#content.removeAllLoose();
      }
      throw isDiskFull ? new RegistryError("DENIED", errorMessage(error), 507) : error;
    }
  }

  async #route(request: Request, caller: Client, readQuota: Call["readQuota"]): Promise<Response> {
    const url = new URL(request.url);
    if (/^\/v2\/?$/.test(url.pathname)) return Response.json({});
    const [, repository, kind, last = ""] = pathPattern.exec(url.pathname.replace(/\/blobs\/uploads$/, "$&/")) ?? [];
    if (repository === undefined) throw new RegistryError("UNSUPPORTED", "the registry has no such path", 404);
    if (!/^[\w./-]+$/.test(repository) || normalizeImageName(`${localRegistry}/${repository}`) === undefined) {
      throw new RegistryError("NAME_INVALID", "a repository name must look like shop or team/shop");
    }
    if (/^ns(\/[^/]*)?$/.test(repository))
      throw new RegistryError("NAME_INVALID", "the name of a namespace's repository must look like ns/NAMESPACE/shop");
    const call = { request, caller, readQuota, url, repository, last: last.replace(/%3A/i, ":") };
    const wanted = `${request.method === "HEAD" ? "GET" : request.method} ${kind}`;
    switch (registryRoutes.find((route) => route === wanted)) {
      case "GET blobs":
        return this.#sendBlob(call);
      case "POST blobs/uploads":
        return this.#beginUpload(call);
      case "GET blobs/uploads":
        return this.#uploadStatus(call, 204);
      case "PATCH blobs/uploads":
        await this.#append(call);
        return this.#uploadStatus(call, 202);
      case "PUT blobs/uploads":
        return this.#finishUpload(call);
      case "DELETE blobs/uploads":
        this.#uploads.cancel(call.last);
        return empty(204);
      case "GET manifests":
        return this.#sendManifest(call);
      case "PUT manifests":
        return this.#takeManifest(call);
      case "DELETE manifests":
        return this.#deleteManifest(call);
      case "GET tags":
        return this.#listTags(call);
      case undefined:
        throw new RegistryError("UNSUPPORTED", `the registry does not support ${request.method} for ${kind}`);
    }
  }

  async #sendBlob({ last: digest }: Call): Promise<Response> {
    const path = await this.#content.find(validDigest(digest));
    if (path === undefined) throw new RegistryError("BLOB_UNKNOWN", `this server does not have ${digest}`);
    const file = Bun.file(path);
    return new Response(file.stream(), { headers: contentHeaders("application/octet-stream", digest, file.size) });
  }

  /** Read permission covers all of these repositories, so any blob can be mounted across them. */
  async #beginUpload(call: Call): Promise<Response> {
    const { searchParams } = call.url;
    const mounted = searchParams.get("mount");
    if (mounted !== null && digestPattern.test(mounted) && (await this.#content.find(mounted)))
      return created(call, "blobs", mounted);
    const isWhole = searchParams.has("digest") && validDigest(searchParams.get("digest")!);
    const begun = { ...call, last: this.#uploads.begin() };
    return isWhole ? this.#finishUpload(begun) : this.#uploadStatus(begun, 202);
  }

  #uploadStatus({ repository, last: id }: Call, status: number): Response {
    const range = `0-${Math.max(0, this.#uploads.sizeOf(id) - 1)}`;
    return empty(status, { location: `/v2/${repository}/blobs/uploads/${id}`, range, "docker-upload-uuid": id });
  }

  async #append({ request, readQuota, last: id }: Call): Promise<void> {
    const uploads = this.#uploads;
    const quota = await readQuota?.();
    // Concurrent uploads count too, even after they have finished.
    const baseBytes = quota ? this.#content.sizeBytes() + uploads.pendingBytes - uploads.receivedBytes : 0;
    const checkQuota = () => quota?.checkStaged(baseBytes + uploads.receivedBytes);
    const offset = /^(?:bytes )?(\d+)-/.exec(request.headers.get("content-range") ?? "")?.[1];
    return uploads.append(id, request.body, offset === undefined ? undefined : Number(offset), checkQuota);
  }

  async #finishUpload(call: Call): Promise<Response> {
    const digest = validDigest(call.url.searchParams.get("digest") ?? "");
    await this.#append(call);
    this.#uploads.finish(call.last, digest, this.#content.pathOf(digest));
    return created(call, "blobs", digest);
  }

  async #sendManifest({ repository, last }: Call): Promise<Response> {
    const digest = digestPattern.test(last) ? last : await this.#manifests.resolve(`${repository}:${last}`);
    const found = digest && (await this.#findManifest(digest));
    if (!found) throw new RegistryError("MANIFEST_UNKNOWN", `${repository} has no manifest ${last}`);
    return new Response(found.bytes, { headers: contentHeaders(found.type, digest, found.bytes.length) });
  }

  async #findManifest(digest: string) {
    const path = await this.#content.find(digest);
    const bytes = path && Bun.file(path).size <= manifestBytesMax ? await Bun.file(path).bytes() : undefined;
    const type = bytes && mediaTypeOf(bytes);
    return type ? { type, bytes } : undefined;
  }

  async #takeManifest(call: Call): Promise<Response> {
    const { request, caller, readQuota, url, repository, last } = call;
    const bytes = await readManifest(request);
    const digest = digestOf(bytes);
    const isByDigest = last.includes(":");
    if (isByDigest && validDigest(last) !== digest)
      throw new RegistryError("DIGEST_INVALID", `the manifest has the digest ${digest}`);
    const key = isByDigest ? undefined : `${repository}:${last}`;
    const ofHost = normalizeImageName(`${url.host}/${key}`);
    // A host without a dot or a port would be parsed as a Docker Hub user.
    const hosts = !this.#prefix && ofHost?.startsWith(`${url.host}/`) ? [localRegistry, url.host] : [localRegistry];
    const names =
      key === undefined
        ? (request.headers.get(imageNameHeader)?.split(",") ?? [])
        : hosts.map((host) => `${host}/${key}`);
    const references = names.flatMap((name) => normalizeImageName(name) ?? []);
    if (references.length < names.length)
      throw new RegistryError("NAME_INVALID", `${names.join(", ")} is not a valid image name`);
    const foreign = references.find((name) => !name.startsWith(this.#prefix ?? ""));
    if (foreign) throw new RegistryError("DENIED", `${foreign} is outside this namespace; name it ${this.#prefix}NAME`);
    const warnings = await this.#manifests.put({ caller, readQuota, bytes, key, references: [...new Set(references)] });
    const response = created(call, "manifests", digest);
    for (const text of warnings) response.headers.append("warning", `299 - "${text}"`);
    return response;
  }

  async #deleteManifest({ caller, repository, last }: Call): Promise<Response> {
    const prefix = `${repository}:`;
    const isFound = await this.#manifests.remove(
      caller,
      (key, { digest }) => key.startsWith(prefix) && (key === prefix + last || digest === last),
    );
    if (isFound) return empty(202);
    const isManifest = digestPattern.test(last) && (await this.#findManifest(last)) !== undefined;
    if (isManifest && (await this.#manifests.removeUntagged(last))) return empty(202);
    throw new RegistryError(
      "MANIFEST_UNKNOWN",
      `${last} of ${repository} was not pushed to this server; delete its ClusterImage instead`,
    );
  }

  async #listTags({ repository, url: { searchParams } }: Call): Promise<Response> {
    const all = await this.#manifests.tagsOf(repository);
    if (all.length === 0) throw new RegistryError("NAME_UNKNOWN", `there is no repository ${repository}`);
    const after = all.filter((tag) => tag > (searchParams.get("last") ?? ""));
    const count = Math.max(0, Number(searchParams.get("n") ?? Infinity));
    const tags = after.slice(0, count);
    const next = `</v2/${repository}/tags/list?n=${count}&last=${tags.at(-1)}>; rel="next"`;
    return Response.json(
      { name: repository, tags },
      { headers: tags.length > 0 && tags.length < after.length ? { link: next } : {} },
    );
  }
}

function validDigest(text: string): string {
  if (digestPattern.test(text)) return text;
  throw new RegistryError("DIGEST_INVALID", "a digest must have the form sha256:<64 hexadecimal digits>");
}

const empty = (status: number, headers: Readonly<Record<string, string>> = {}): Response =>
  new Response(null, { status, headers });

const created = ({ repository }: Call, kind: string, digest: string): Response =>
  empty(201, { location: `/v2/${repository}/${kind}/${digest}`, "docker-content-digest": digest });

/** User content shares the dashboard's origin, so browsers must not be allowed to interpret the content as a page. */
const contentHeaders = (type: string, digest: string, sizeBytes: number) => ({
  "content-type": type,
  "content-length": String(sizeBytes),
  "docker-content-digest": digest,
  "x-content-type-options": "nosniff",
});

/** Returns undefined if the blob is not a manifest. Only the OCI formats may omit their media type. */
function mediaTypeOf(bytes: Uint8Array): string | undefined {
  try {
    const { mediaType, manifests, config } = JSON.parse(new TextDecoder().decode(bytes)) as Record<string, unknown>;
    const [index, manifest] = manifestMediaTypes;
    return manifestMediaTypes.find((each) => each === mediaType) ?? (manifests ? index : config ? manifest : undefined);
  } catch {
    return undefined;
  }
}

async function readManifest({ body }: Request): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of body ?? []) {
    if ((length += chunk.length) > manifestBytesMax)
      throw new RegistryError("MANIFEST_INVALID", "a manifest is limited to 4 MiB", 413);
    // Merge chunks, so that a body sent byte by byte does not cost one object per byte.
    if (chunks.push(chunk) > 256) chunks.push(concatBytes(chunks.splice(0)));
  }
  return concatBytes(chunks);
}
