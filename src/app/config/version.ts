import { kubernetesRelease, kubernetesTag } from "#api/index.ts";

/** Defined at build time by scripts/release/compile.ts. Undefined when running from source. */
declare const KUBUN_VERSION: string | undefined;
declare const KUBUN_COMMIT: string | undefined;
declare const KUBUN_PUBLIC_KEY: string | undefined;
declare const KUBUN_IMAGE: string | undefined;

export const kubunVersion = typeof KUBUN_VERSION === "string" ? KUBUN_VERSION : "0.0.0-dev";
export const gitCommit = typeof KUBUN_COMMIT === "string" ? KUBUN_COMMIT : "unknown";
/** Set only in binaries built by `npm run release`. */
export const releaseMetadata = {
  /**
   * The public key that signed this release. The binary also trusts this key to verify the next release.
   */
  publicKey: typeof KUBUN_PUBLIC_KEY === "string" ? KUBUN_PUBLIC_KEY : undefined,
  /** The container image with the Linux build of the same version. */
  image: typeof KUBUN_IMAGE === "string" ? KUBUN_IMAGE : undefined,
};
/** The Kubernetes release whose API is served, with kubun's version as build metadata (semver §10). */
export const kubernetesVersion = `${kubernetesTag}+kubun.${kubunVersion}`;
/** The CPU architecture, named as in Go and Kubernetes. */
export const architecture = process.arch === "x64" ? "amd64" : process.arch;
const system = process.platform === "win32" ? "windows" : process.platform;
/**
 * Builds a User-Agent header. The API server uses the name at its start as the field manager of writes, so callers pass
 * the name of the corresponding upstream component.
 */
export const userAgentOf = (binary: string): string => `${binary}/${kubunVersion} (${system}/${architecture})`;
export const userAgent = userAgentOf("agent");

/** The `/version` response (k8s.io/apimachinery/pkg/version.Info). */
export const versionInfo = {
  major: String(kubernetesRelease.major),
  minor: String(kubernetesRelease.minor),
  gitVersion: kubernetesVersion,
  gitCommit,
  gitTreeState: "clean",
  buildDate: "1970-01-01T00:00:00Z",
  goVersion: `bun${Bun.version}`,
  compiler: "bun",
  platform: `linux/${architecture}`,
} as const;
