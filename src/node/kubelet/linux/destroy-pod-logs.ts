/** For `agent reset`: removes the logs of the pods of this node, and the links to them. */
import { createPodLogs } from "../containers/pod-logs.ts";
import { createLinuxHost } from "./linux-host.ts";

export async function destroyPodLogs(of: {
  readonly kubeletDirectory: string;
  readonly logDirectory: string;
}): Promise<void> {
  const host = createLinuxHost({ directory: of.kubeletDirectory });
  const logs = createPodLogs(host, of.logDirectory);
  for (const uid of await host.list(`${of.kubeletDirectory}/pods`)) await logs.removePod(uid);
}
