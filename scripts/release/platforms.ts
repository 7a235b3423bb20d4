/** The systems and processors for which kubun is built. Only the programs for Linux can be nodes. */

export interface Platform {
  /** The name is that of Go and Kubernetes, such as `linux-amd64`. */
  readonly name: string;
  readonly architecture: "amd64" | "arm64";
  /** `os` and `cpu` are the words of Node and npm. */
  readonly os: "linux" | "darwin" | "win32";
  readonly cpu: "x64" | "arm64";
  /** `bunTarget` is the word of `bun build --target`, and `bunPackage` has Bun for it. */
  readonly bunTarget: string;
  readonly bunPackage: string;
  /** `suffix` ends the names of programs. */
  readonly suffix: "" | ".exe";
}

export const platforms: readonly Platform[] = (["linux", "darwin", "windows"] as const).flatMap((system) =>
  (["amd64", "arm64"] as const).map((architecture) => {
    const cpu = architecture === "amd64" ? "x64" : "arm64";
    return {
      name: `${system}-${architecture}`,
      architecture,
      os: system === "windows" ? "win32" : system,
      cpu,
      bunTarget: `bun-${system}-${cpu}`,
      bunPackage: `@oven/bun-${system}-${cpu === "x64" ? "x64" : "aarch64"}`,
      suffix: system === "windows" ? ".exe" : "",
    };
  }),
);

export const linuxPlatforms = platforms.filter(({ os }) => os === "linux");

export const programNameOf = ({ name, suffix }: Platform): string => `agent-${name}${suffix}`;
