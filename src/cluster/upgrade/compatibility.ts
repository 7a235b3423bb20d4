import { kubernetesRelease } from "#api/index.ts";
import { type FormatTable, formatVersions } from "#lib/base/index.ts";

/** The versions that decide which binaries can replace a running one. */
export interface Compatibility {
  readonly kubernetesMinor: number;
  readonly formats: FormatTable;
  /** The newest version of each format that earlier binaries may have stored on the node. */
  readonly storedFormats?: Readonly<Record<string, number>>;
}

export const ownCompatibility: Compatibility = { kubernetesMinor: kubernetesRelease.minor, formats: formatVersions };
