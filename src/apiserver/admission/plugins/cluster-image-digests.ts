/**
 * ClusterImageDigests: prevents a ClusterImage (an image that was loaded or pushed into the cluster itself) from
 * claiming another image's digest. Nodes verify `spec.digest` against the bytes that they copy. This plugin verifies
 * the two digests that nodes cannot check: `spec.pushedDigest` and any digest in `spec.reference`. It also
 * rejects an image for a missing namespace, which the next namespace of that name would inherit.
 */
import {
  type ClusterImage,
  clusterImages,
  type Draft,
  forbidden,
  imageKeeperOf,
  imageNamespaceOf,
  pushedIndexesAnnotation,
} from "#api/index.ts";
import { digestOf } from "#lib/base/index.ts";
import { isServerKubelet } from "../../authz/node-authorizer.ts";
import { type AdmissionPlugin, forResource, type PluginContext } from "../plugin.ts";

const resource = { group: clusterImages.group, resource: clusterImages.plural };

export const clusterImageDigests = (context: PluginContext): AdmissionPlugin => ({
  name: "ClusterImageDigests",
  isRequired: true,
  operations: ["CREATE", "UPDATE"],
  matches: forResource(resource),
  async validate({ name, object, old, user }) {
    const image = object as Draft<ClusterImage>;
    // Unchanged digests were verified when they were written, and other users may edit the remaining fields.
    if (old !== undefined && claimsOf(old as Draft<ClusterImage>) === claimsOf(image)) return;
    const { reference, digest, pushedDigest = digest } = image.spec;
    const owner = imageKeeperOf(reference) === undefined ? imageNamespaceOf(reference) : undefined;
    const namespace = owner === undefined ? undefined : await context.namespace(owner);
    if (owner !== undefined && (!namespace || namespace.metadata.deletionTimestamp))
      throw forbidden(resource, name, `the namespace ${owner} does not exist or is being deleted; create it first`);
    const [, namedDigest = pushedDigest] = reference.split("@");
    // Servers are trusted here, because they verify a reference's digest when they load the archive.
    if (namedDigest !== pushedDigest && !isServerKubelet(user)) {
      throw forbidden(resource, name, `the image does not have the digest in its name ${reference}; name it by a tag`);
    }
    if (!(await leadsTo(pushedDigest, { indexes: indexesOf(image), digest }))) {
      throw forbidden(resource, name, `spec.pushedDigest is not the digest of this image; push the image again`);
    }
  },
});

const claimsOf = ({ spec }: Draft<ClusterImage>): string => [spec.reference, spec.digest, spec.pushedDigest].join(" ");

/** Matches the registry's limit on nested indexes. */
const indexesMax = 256;

function indexesOf({ metadata }: Draft<ClusterImage>): readonly string[] {
  const texts = parse(metadata.annotations?.[pushedIndexesAnnotation] ?? "[]");
  return Array.isArray(texts) ? texts.slice(0, indexesMax).filter((text) => typeof text === "string") : [];
}

/** Reports whether `first` is `digest`, or the digest of the first index in a chain that ends at `digest`. */
async function leadsTo(
  first: string,
  { indexes, digest }: { readonly indexes: readonly string[]; readonly digest: string },
): Promise<boolean> {
  let listed: readonly unknown[] = [first];
  for (const text of indexes) {
    if (!listed.includes(`sha256:${(await digestOf("SHA-256", text)).toHex()}`)) return false;
    const { manifests } = (parse(text) ?? {}) as { readonly manifests?: unknown };
    listed = Array.isArray(manifests)
      ? manifests.map((each: { readonly digest?: unknown } | null) => each?.digest)
      : [];
  }
  return listed.includes(digest);
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
