import { kubernetesRelease, kubernetesTag } from "#api/index.ts";

/** scripts/release/compile.ts sets these. They are undefined when the program runs from its source. */
declare const KUBUN_VERSION: string | undefined;
declare const KUBUN_COMMIT: string | undefined;
declare const KUBUN_PUBLIC_KEY: string | undefined;
declare const KUBUN_IMAGE: string | undefined;

export const kubunVersion = typeof KUBUN_VERSION === "string" ? KUBUN_VERSION : "0.0.0-dev";
export const gitCommit = typeof KUBUN_COMMIT === "string" ? KUBUN_COMMIT : "unknown";
/** Only a program that `npm run release` has made knows these. */
export const release = {
  /** This key has signed the release, and is trusted for the next one (decision 0117). */
  publicKey: typeof KUBUN_PUBLIC_KEY === "string" ? KUBUN_PUBLIC_KEY : undefined,
  /** This image has the same version for Linux. */
  image: typeof KUBUN_IMAGE === "string" ? KUBUN_IMAGE : undefined,
};
/**
 * `kubernetesVersion` is the Kubernetes release whose API is served, with our version as build metadata (semver §10).
 */
export const kubernetesVersion = `${kubernetesTag}+kubun.${kubunVersion}`;
/** The name is the one that Go and Kubernetes use. */
export const architecture = process.arch === "x64" ? "amd64" : process.arch;
const system = process.platform === "win32" ? "windows" : process.platform;
/** The name in front becomes the field manager of the writes, so it is that of the upstream component. */
export const userAgentOf = (program: string): string => `${program}/${kubunVersion} (${system}/${architecture})`;
export const userAgent = userAgentOf("agent");

/** `/version` answers with this k8s.io/apimachinery/pkg/version.Info. */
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
