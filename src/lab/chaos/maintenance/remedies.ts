import { assertInvariant } from "#lab/sim/index.ts";
import type { ReportedProblem } from "./fleet.ts";

/**
 * Commands that act on the cluster in $KUBECONFIG. Others, such as `reset`, use the default data directory, which may
 * belong to a real node on the host.
 */
const clusterCommands = new Set([
  "annotate",
  "backup",
  "certs",
  "delete",
  "describe",
  "get",
  "image",
  "logs",
  "member",
  "rotate-credentials",
  "status",
  "volume",
]);

/**
 * Returns the arguments of the problem's command, and of those in its remedy that have no placeholder. Throws if one of
 * them is not known to be confined to the test cluster.
 */
export function remedyCommandsOf({
  code,
  what,
  command = "",
  remedy,
}: ReportedProblem): readonly (readonly string[])[] {
  return Array.from(`"${command}" ${remedy}`.matchAll(/"(?:sudo )?agent ([^"A-Z]+)"/g), ([quoted, line]) => {
    const words = line!.split(" ");
    assertInvariant(
      clusterCommands.has(words[0]),
      () => `the status of a healthy cluster advises ${quoted} for ${code}: ${what}`,
    );
    return words;
  });
}
