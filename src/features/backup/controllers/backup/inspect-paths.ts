/** Inspects host paths on their node, because only the node can tell a directory from a socket or a missing path. */
import type { PathInspection } from "#api/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import type { BackupSource } from "../../api/backup-sources.ts";
import { repositoryHostOf, type PathQuery } from "../../api/backups.ts";
import type { BackupTarget } from "../../api/kinds/backup.ts";
import { backupJobRoutes } from "../../api/kubelet-routes.ts";
import { withDeadline } from "../deadline.ts";
import type { BackupContext } from "../engine.ts";
import { runKubeletJob } from "../repositories.ts";
import type { UnreachableNodes } from "../unreachable-nodes.ts";

const inspectMsMax = 90_000;

/**
 * Never rejects. A path that could not be inspected is reported as `Unusable`.
 *
 * @param sources host paths on a single node
 */
export async function inspectPaths(
  parent: BackupContext,
  sources: readonly BackupSource[],
  { target, unreachableNodes }: { readonly target: BackupTarget; readonly unreachableNodes: UnreachableNodes },
): Promise<ReadonlyMap<BackupSource, PathInspection>> {
  if (sources.length === 0) return new Map();
  const { nodeName } = sources[0]!;
  using context = withDeadline(parent, { ms: inspectMsMax, message: `the node ${nodeName} did not respond in time` });
  const host = repositoryHostOf(target.location);
  const query: PathQuery = {
    paths: sources.map(({ path }) => path!),
    ...(host?.nodeName === nodeName && host.directory !== undefined && { targetDirectory: host.directory }),
  };
  const ask = () => runKubeletJob(context, { nodeName, route: backupJobRoutes.inspect, input: query });
  try {
    const answers = await unreachableNodes.retry(context, nodeName, ask);
    return new Map(sources.map((source, index) => [source, { ...answers[index]! }]));
  } catch (error) {
    return new Map(sources.map((source) => [source, { type: "Unusable", reason: errorMessage(error) }]));
  }
}
