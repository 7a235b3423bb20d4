/** Image references: `busybox` → `docker.io/library/busybox:latest`. */
import { RuntimeError } from "../types.ts";

export interface ImageReference {
  /** For example, `docker.io` or `localhost:5000`. */
  readonly registry: string;
  /** For example, `library/busybox`. */
  readonly repository: string;
  /** Absent if the reference has only a digest. */
  readonly tag?: string;
  readonly digest?: string;
}

const component = "[a-z0-9]+(?:(?:[._]|__|[-]+)[a-z0-9]+)*";
const repositoryPattern = new RegExp(`^${component}(?:/${component})*$`);
const domainPart = "(?:[a-zA-Z0-9]|[a-zA-Z0-9][a-zA-Z0-9-]*[a-zA-Z0-9])";
const registryPattern = new RegExp(`^(?:${domainPart}(?:\\.${domainPart})*|\\[[a-fA-F0-9:]+\\])(?::[0-9]{1,5})?$`);
const tagPattern = /^\w[\w.-]{0,127}$/;
export const digestPattern = /^sha256:[0-9a-f]{64}$/;
const nameLengthMax = 255;

/** The registry name for images that exist in no registry. */
export const localRegistry = "kubun.local";

/** The header in which `agent image load` sends the comma-separated names of a manifest that it pushes by digest. */
export const imageNameHeader = "kubun-image-names";

/** Expands `web` to `docker.io/library/web:latest`. Returns undefined if `text` is not a valid reference. */
export function normalizeImageName(text: string): string | undefined {
  try {
    return formatReference(parseReference(text));
  } catch {
    return undefined;
  }
}

/** Throws RuntimeError `InvalidImageName`. */
export function parseReference(text: string): ImageReference {
  const [beforeDigest = "", digest, ...moreDigests] = text.split("@");
  const colon = beforeDigest.lastIndexOf(":");
  const hasTag = colon > beforeDigest.lastIndexOf("/");
  const name = hasTag ? beforeDigest.slice(0, colon) : beforeDigest;
  const tag = hasTag ? beforeDigest.slice(colon + 1) : undefined;
  const { registry, repository } = splitName(name);

  if (/[A-Z]/.test(repository) && repositoryPattern.test(repository.toLowerCase())) {
    throw invalid(text, `repository name (${repository}) must be lowercase`);
  }
  if (!repositoryPattern.test(repository) || !registryPattern.test(registry) || name.length > nameLengthMax) {
    throw invalid(text);
  }
  if (tag !== undefined && !tagPattern.test(tag)) throw invalid(text);
  if (digest !== undefined && (!digestPattern.test(digest) || moreDigests.length > 0)) throw invalid(text);
  if (digest === undefined) return { registry, repository, tag: tag ?? "latest" };
  return { registry, repository, digest, ...(tag === undefined ? {} : { tag }) };
}

/**
 * The first part is a host if it contains `.` or `:` or is `localhost`. Otherwise the whole name is a path on Docker
 * Hub.
 */
function splitName(name: string): { readonly registry: string; readonly repository: string } {
  const slash = name.indexOf("/");
  const first = slash < 0 ? "" : name.slice(0, slash);
  const isHost = /[.:[]/.test(first) || first === "localhost";
  const registry = isHost ? first : "docker.io";
  const path = isHost ? name.slice(slash + 1) : name;
  if (registry === "index.docker.io" || registry === "docker.io") {
    return { registry: "docker.io", repository: path.includes("/") || path === "" ? path : `library/${path}` };
  }
  return { registry, repository: path };
}

function invalid(text: string, detail?: string): RuntimeError {
  const message = `couldn't parse image name "${text}": invalid reference format${detail ? `: ${detail}` : ""}`;
  return new RuntimeError("InvalidImageName", message);
}

/** Returns a name such as `docker.io/library/busybox`. */
export function referenceName(reference: ImageReference): string {
  return `${reference.registry}/${reference.repository}`;
}

/** Returns the fully qualified form. A digest takes precedence over a tag, as in a pull. */
export function formatReference(reference: ImageReference): string {
  const suffix = reference.digest === undefined ? `:${reference.tag ?? "latest"}` : `@${reference.digest}`;
  return referenceName(reference) + suffix;
}

export function isLoopback(host: string): boolean {
  const name = host.startsWith("[") ? host.slice(1, host.indexOf("]")) : host.replace(/:\d+$/, "");
  return name === "localhost" || name === "::1" || /^127\.\d+\.\d+\.\d+$/.test(name);
}
