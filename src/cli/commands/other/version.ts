import { architecture, gitCommit, kubernetesVersion, kubunVersion } from "#app/index.ts";
import { formatVersions } from "#lib/base/index.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand("version", "print version information (same as --version)")
  .outputs("json", "yaml")
  // The command never connects, but courses and shell aliases pass these flags.
  .hiddenOption("--client")
  .hiddenOption("--kubeconfig <file>")
  .hiddenOption("--context <name>")
  .hiddenOption("-n, --namespace <name>")
  .examples("agent version -o json");

type Options = OptionsOf<typeof syntax>;

export const versionCommand = syntax.runs("non-destructive", printVersion);

/** The JSON output is read by `agent upgrade` in other versions, so keep it compatible. */
async function printVersion(io: Io, options: Options): Promise<void> {
  const data = { kubun: kubunVersion, kubernetes: kubernetesVersion, commit: gitCommit, bun: Bun.version };
  if (options.output !== undefined) {
    const { formatData } = await import("../../output/format.ts");
    const kubernetes = upgradableVersion(kubernetesVersion);
    io.out(formatData({ ...data, kubernetes, architecture, formats: formatVersions }, options.output));
    return;
  }
  const lines = Object.entries(data).map(([key, value]) => `${`${key}:`.padEnd(12)} ${value}\n`);
  io.out(lines.join(""));
}

/**
 * Release 0.1.0, of Kubernetes 1.37, refuses a binary if the text between the first two dots is a number above 38. From
 * then on, the JSON output omits the patch version, as in `v1.39+kubun.0.4.0`, so that the release can still upgrade.
 */
const upgradableVersion = (version: string): string =>
  Number(version.split(".")[1]) > 38 ? version.replace(/\.\d+\+/, "+") : version;
