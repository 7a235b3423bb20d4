import { kubernetesRelease, kubernetesTag } from "#api/index.ts";

/** scripts/build.ts sets the version. It is undefined when the program runs from its source. */
declare const KUBUN_VERSION: string | undefined;
declare const KUBUN_COMMIT: string | undefined;

export const kubunVersion = typeof KUBUN_VERSION === "string" ? KUBUN_VERSION : "0.0.0-dev";
export const gitCommit = typeof KUBUN_COMMIT === "string" ? KUBUN_COMMIT : "unknown";
/**
 * `kubernetesVersion` is the Kubernetes release whose API is served, with our version as build metadata (semver §10).
 */
export const kubernetesVersion = `${kubernetesTag}+kubun.${kubunVersion}`;
/** The name is the one that Go and Kubernetes use. */
export const architecture = process.arch === "x64" ? "amd64" : process.arch;
/** The name in front becomes the field manager of the writes, so it is that of the upstream component. */
export const userAgentOf = (program: string): string => `${program}/${kubunVersion} (linux/${architecture})`;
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
