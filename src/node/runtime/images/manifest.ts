/** OCI and Docker manifests, image indexes and configurations. */
import type { ImageProcessConfig } from "../embedded/process-spec.ts";
import { type ImageHealthcheck, RuntimeError } from "../types.ts";
import { digestPattern } from "./reference.ts";

export interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
  readonly annotations: Readonly<Record<string, string>>;
}

export interface ImageManifest {
  readonly config: Descriptor;
  readonly layers: readonly Descriptor[];
}

export interface ImageConfig {
  readonly diffIds: readonly string[];
  /** The `EXPOSE` ports, in ascending order. */
  readonly tcpPorts: readonly number[];
  readonly healthcheck?: ImageHealthcheck;
  readonly process: ImageProcessConfig;
}

export interface Platform {
  readonly os: string;
  /** A Go architecture name, such as `amd64` or `arm64`. */
  readonly architecture: string;
  readonly variant?: string | undefined;
}

export const manifestMediaTypes = [
  "application/vnd.oci.image.index.v1+json",
  "application/vnd.oci.image.manifest.v1+json",
  "application/vnd.docker.distribution.manifest.list.v2+json",
  "application/vnd.docker.distribution.manifest.v2+json",
] as const;
const [, ociManifestType, , dockerManifestType] = manifestMediaTypes;

export const configMediaTypes: readonly string[] = [
  "application/vnd.oci.image.config.v1+json",
  "application/vnd.docker.container.image.v1+json",
];

/** Images with more layers than overlayfs supports are rejected early. */
const layersMax = 500;

export type ParsedManifest =
  | {
      readonly type: "index";
      readonly manifests: readonly (Descriptor & { readonly platform: Platform | undefined })[];
    }
  | { readonly type: "manifest"; readonly manifest: ImageManifest };

export function parseManifest(text: string): ParsedManifest {
  const document = asObject(parseJson(text), "manifest");
  if (document["schemaVersion"] === 1) {
    throw malformed("manifest schema 1 is not supported: push the image again with a current tool");
  }
  if (Array.isArray(document["manifests"])) {
    const manifests = document["manifests"].map((entry: unknown) => {
      const object = asObject(entry, "manifest");
      const platform = object["platform"] as Record<string, unknown> | undefined;
      return {
        ...parseDescriptor(object),
        platform: platform && {
          os: String(platform["os"]),
          architecture: String(platform["architecture"]),
          variant: textOf(platform["variant"]),
        },
      };
    });
    return { type: "index", manifests };
  }
  if (!Array.isArray(document["layers"])) throw malformed("a manifest has no layers");
  if (document["layers"].length > layersMax) throw malformed(`more than ${layersMax} layers`);
  return {
    type: "manifest",
    manifest: { config: parseDescriptor(document["config"]), layers: document["layers"].map(parseDescriptor) },
  };
}

/**
 * What every machine of an architecture runs, best first. A higher variant needs instructions that it may lack.
 *
 * @see github.com/containerd/platforms, compare.go
 */
const runnablePlatforms = new Map([
  ["amd64", ["amd64/v1", "386/"]],
  ["arm64", ["arm64/v8", "arm/v8", "arm/v7", "arm/v6", "arm/v5"]],
]);
const defaultVariants = new Map([
  ["amd64", "v1"],
  ["arm64", "v8"],
  ["arm", "v7"],
]);
const architectureAliases = new Map([
  ["x86_64", "amd64"],
  ["x86-64", "amd64"],
  ["aarch64", "arm64"],
  ["i386", "386"],
]);

function platformKeyOf({ architecture: given, variant = "" }: Platform): string {
  const architecture = architectureAliases.get(given) ?? given;
  return `${architecture}/${variant.replace(/^(?=\d)/, "v").replace(/\.0$/, "") || (defaultVariants.get(architecture) ?? "")}`;
}

/** Returns the manifest for this host. An entry without a platform is the last choice. */
export function choosePlatform(
  manifests: readonly (Descriptor & { readonly platform: Platform | undefined })[],
  wanted: Platform,
): Descriptor | undefined {
  const [fitting] = (runnablePlatforms.get(wanted.architecture) ?? [platformKeyOf(wanted)]).flatMap((key) =>
    manifests.filter(({ platform }) => platform?.os === wanted.os && platformKeyOf(platform) === key),
  );
  return fitting ?? manifests.find(({ platform }) => platform === undefined);
}

/** The blobs that an image consists of. */
export interface ImageBlobs {
  readonly config: Pick<Descriptor, "digest" | "size">;
  readonly layers: readonly Omit<Descriptor, "annotations">[];
}

/**
 * Returns the `original` manifest if it describes the blobs correctly, so that the image keeps its digest. Otherwise,
 * returns a new OCI manifest.
 *
 * @see https://github.com/opencontainers/image-spec/blob/main/manifest.md
 */
export function formatManifest({ config, layers }: ImageBlobs, original?: string): string {
  const parsed = original ? parseManifest(original) : undefined;
  if (original && parsed?.type === "manifest" && describes(parsed.manifest, { config, layers })) return original;
  return JSON.stringify({
    schemaVersion: 2,
    mediaType: ociManifestType,
    config: { mediaType: configMediaTypes[0], digest: config.digest, size: config.size },
    layers: layers.map(({ mediaType, digest, size }) => ({ mediaType, digest, size })),
  });
}

function describes(manifest: ImageManifest, { config, layers }: ImageBlobs): boolean {
  const blobs = [config, ...layers];
  return (
    configMediaTypes.includes(manifest.config.mediaType) &&
    [manifest.config, ...manifest.layers].every(
      ({ mediaType, digest, size }, at) => mediaType !== "" && digest === blobs[at]?.digest && size === blobs[at].size,
    )
  );
}

/** A manifest need not state its type. */
export const mediaTypeOfManifest = (text: string): string =>
  asObject(parseJson(text), "manifest")["mediaType"] === dockerManifestType ? dockerManifestType : ociManifestType;

/** @param head at least the layer's first four bytes */
export function mediaTypeOfLayer(head: Uint8Array): string {
  const magic = head.subarray(0, 4).toHex();
  // The second magic number of zstd is a skippable frame.
  const compression = magic.startsWith("1f8b") ? "+gzip" : /^(28b52ffd|5.2a4d18)$/.test(magic) ? "+zstd" : "";
  return `application/vnd.oci.image.layer.v1.tar${compression}`;
}

/** Returns a blob's path in an OCI layout. */
export const layoutPathOf = (digest: string): string => `blobs/${digest.replace(":", "/")}`;

export function digestMismatch(expected: string, actual: string): RuntimeError {
  return new RuntimeError("ImagePullFailed", `content digest mismatch: expected ${expected}, got ${actual}`);
}

export function parseImageConfig(text: string): ImageConfig {
  const document = asObject(parseJson(text), "image configuration");
  const rootfs = asObject(document["rootfs"], "rootfs");
  const diffIds = strings(rootfs["diff_ids"]);
  if (!diffIds.every((id) => digestPattern.test(id))) throw malformed("a diff id is not a sha256 digest");
  const config = (document["config"] ?? {}) as Record<string, unknown>;
  return {
    diffIds,
    tcpPorts: tcpPortsOf(config["ExposedPorts"]),
    ...healthcheckOf(config),
    process: {
      entrypoint: strings(config["Entrypoint"]),
      cmd: strings(config["Cmd"]),
      env: strings(config["Env"]),
      workingDirectory: textOf(config["WorkingDir"]),
      user: textOf(config["User"]),
      stopSignal: textOf(config["StopSignal"]),
      ...(config["Volumes"] ? { volumes: Object.keys(config["Volumes"]) } : {}),
    },
  };
}

/** The test begins with `CMD`, `CMD-SHELL` or `NONE`. Times are in nanoseconds. */
function healthcheckOf(config: Record<string, unknown>): Pick<ImageConfig, "healthcheck"> {
  const given = (config["Healthcheck"] ?? {}) as Record<string, unknown>;
  const [kind, ...words] = strings(given["Test"]);
  if ((kind !== "CMD" && kind !== "CMD-SHELL") || words.length === 0) return {};
  const shell = config["Shell"] ? strings(config["Shell"]) : ["/bin/sh", "-c"];
  const numberOf = (key: string) => Math.max(0, Number(given[key]) || 0);
  const healthcheck = {
    command: kind === "CMD" ? words : [...shell, ...words],
    intervalMs: numberOf("Interval") / 1e6,
    timeoutMs: numberOf("Timeout") / 1e6,
    startPeriodMs: numberOf("StartPeriod") / 1e6,
    retries: numberOf("Retries"),
  };
  return { healthcheck };
}

/** The keys are `80/tcp`, `53/udp`, or `80` for TCP. */
function tcpPortsOf(exposed: unknown): readonly number[] {
  const ports = Object.keys(exposed ?? {}).map((key) => Number(/^(\d+)(\/tcp)?$/.exec(key)?.[1]));
  return ports.filter((port) => port >= 1 && port <= 65_535).sort((a, b) => a - b);
}

function parseDescriptor(value: unknown): Descriptor {
  const object = asObject(value, "descriptor");
  const digest = String(object["digest"]);
  if (!digestPattern.test(digest)) throw malformed(`unsupported digest ${digest.slice(0, 100)}`);
  const annotations = (object["annotations"] ?? {}) as Record<string, string>;
  const size = Number(object["size"] ?? 0);
  if (!Number.isSafeInteger(size)) throw malformed(`the size of ${digest} is not a number`);
  return { mediaType: textOf(object["mediaType"]), digest, size, annotations };
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw malformed(`not JSON: ${(error as Error).message}`);
  }
}

function asObject(value: unknown, what: string): Record<string, unknown> {
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as Record<string, unknown>;
  throw malformed(`${what} is not an object`);
}

function strings(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.map(String) : [];
}

function textOf(value: unknown): string {
  return typeof value === "string" ? value : "";
}

function malformed(detail: string): RuntimeError {
  return new RuntimeError("ImagePullFailed", `malformed image: ${detail}`);
}
