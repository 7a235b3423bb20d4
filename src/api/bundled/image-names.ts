/**
 * The names of loaded images. Each image has a ClusterImage for its tag, and one for `REPOSITORY@DIGEST`, which
 * outlives the tag. Pure.
 */
import type { Manifest } from "#api/meta/object.ts";
import { crc32 } from "#lib/base/index.ts";
import type { ClusterImage } from "./cluster-image.ts";

/** Only the namespace's editors can write the images under this prefix, and only its pods can run them. */
export const namespaceImagePrefix = (namespace: string): string => `kubun.local/ns/${namespace}/`;

/** Returns the namespace that owns an image name, even after a node has renamed its copy as unclaimed. */
export const imageNamespaceOf = (reference: string): string | undefined =>
  /^kubun\.local\/(?:unclaimed\/kubun-local\/)?ns\/([^/]+)\//.exec(reference)?.[1];

/** No namespace can have such a name, so no pod can run these images, and no tenant can read them. */
const keptOwnerPrefix = "deleted.";

/** Returns the name under which a DeletedNamespace keeps one of the namespace's own images. */
export const keptImageNameOf = (reference: string, keeper: string): string =>
  reference.replace(/^kubun\.local\/ns\/[^/]+\//, namespaceImagePrefix(keptOwnerPrefix + keeper));

/** Returns the name of the DeletedNamespace that keeps an image, if any. */
export function imageKeeperOf(reference: string): string | undefined {
  const owner = imageNamespaceOf(reference);
  return owner?.startsWith(keptOwnerPrefix) ? owner.slice(keptOwnerPrefix.length) : undefined;
}

/** `docker.io/library/web:1` → `web:1`, and `Host:5000/web:1` → `host-5000/web:1`. The result can follow a prefix. */
export const imagePathOf = (reference: string): string =>
  reference.replace(/^docker\.io\/(library\/)?/, "").replace(/^[^/]*(?=\/)/, (host) =>
    host
      .toLowerCase()
      .replace(/^\[:*|]/g, "")
      .replaceAll(":", "-"),
  );

/** `kubun.local/web:1` → `kubun.local/web`. */
export const imageRepositoryOf = (reference: string): string => reference.replace(/@.*$/, "").replace(/:[^:/]*$/, "");

/** `web` → `docker.io/library/web:latest`, as in `spec.reference`. A digest replaces the tag. Does not validate. */
export function qualifyImageName(name: string): string {
  const repository = imageRepositoryOf(name);
  const suffix = /@.*/.exec(name)?.[0] ?? (name.slice(repository.length) || ":latest");
  const hasHost = /^([^/]*[.:][^/]*|localhost)\//.test(repository);
  const full = hasHost ? repository.replace(/^index\.docker\.io\//, "docker.io/") : `docker.io/${repository}`;
  return full.replace(/^docker\.io\/(?=[^/]*$)/, "$&library/") + suffix;
}

export const isDigestReference = (reference: string): boolean => reference.includes("@");

type ImageDigests = Pick<ClusterImage["spec"], "reference" | "digest" | "pushedDigest">;

/** Returns the digest by which pods refer to the image. For a multi-platform image, it is the index digest. */
export const pinnedDigestOf = ({ reference, pushedDigest, digest }: ImageDigests): string =>
  reference.split("@")[1] ?? pushedDigest ?? digest;

export const digestReferenceOf = (spec: ImageDigests): string =>
  `${imageRepositoryOf(spec.reference)}@${pinnedDigestOf(spec)}`;

/** Omits the digest entries of images that still have a tag, so that each image is reported once. */
export function withoutTaggedDigests<T extends Manifest<ClusterImage>>(images: readonly T[]): readonly T[] {
  const keyOf = ({ spec }: T) => `${digestReferenceOf(spec)} ${spec.architecture}`;
  const tagged = new Set(images.filter(({ spec }) => !isDigestReference(spec.reference)).map(keyOf));
  return images.filter((each) => !isDigestReference(each.spec.reference) || !tagged.has(keyOf(each)));
}

/**
 * Returns the ClusterImage name for a reference: `docker.io/library/web:1` → `docker-io-library-web-1-amd64-1a2b3c4d`.
 * The checksum distinguishes `a/b` from `a-b`. It can be forged, so a namespace's images begin with `NAMESPACE.`.
 */
export function clusterImageNameOf(reference: string, architecture: string): string {
  const namespace = imageNamespaceOf(reference);
  const path = namespace === undefined ? reference : reference.slice(namespaceImagePrefix(namespace).length);
  const words = (namespace === undefined ? "" : `${namespace}.`) + path.toLowerCase().replace(/[^a-z0-9]+/g, "-");
  const checksum = crc32(new TextEncoder().encode(reference)).toString(16).padStart(8, "0");
  return `${words.slice(0, 200).replace(/^-|-$/g, "")}-${architecture}-${checksum}`;
}

/** The images to restore with one namespace. */
export interface ImageSelection {
  /** The namespace in the backup, and its new name. */
  readonly source: string;
  readonly target: string;
  /** The digests that its objects refer to. */
  readonly digests: readonly string[];
}
