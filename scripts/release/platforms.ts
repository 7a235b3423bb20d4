/** The operating systems and architectures that kubun is built for. Only Linux binaries can run a node. */

export interface Platform {
  /** Name as in Go and Kubernetes, such as `linux-amd64`. */
  readonly name: string;
  readonly architecture: "amd64" | "arm64";
  /** `os` and `cpu` use Node's and npm's names. */
  readonly os: "linux" | "darwin" | "win32";
  readonly cpu: "x64" | "arm64";
  /** Value for `bun build --target`. `bunPackage` is the npm package with Bun for that target. */
  readonly bunTarget: string;
  readonly bunPackage: string;
  /** Executable file extension. */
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

export const binaryNameOf = ({ name, suffix }: Platform): string => `agent-${name}${suffix}`;
