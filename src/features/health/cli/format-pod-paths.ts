/** Formats the pod network paths between nodes for `agent status`. */
import type { PodPath } from "#api/kubun/index.ts";
import { formatTable, wrapParagraph } from "#cli/output/index.ts";

const rowsMax = 20;
const warning =
  "Pod traffic between some sites or networks is NOT ENCRYPTED by kubun. Unless a VPN joins them, start their nodes with " +
  "--pod-network wireguard. That needs a kernel with WireGuard, or the package wireguard-go.";

export function formatPodNetworkPaths(
  all: readonly { readonly name: string; readonly podNetwork?: readonly PodPath[] }[],
): string {
  const paths = all.flatMap(({ name, podNetwork = [] }) => podNetwork.map((path) => ({ ...path, name })));
  if (paths.length === 0) return "";
  const rows = paths
    .sort((a, b) => Number(a.encapsulation === "routes") - Number(b.encapsulation === "routes"))
    .slice(0, rowsMax)
    .map(({ name, nodes, truncated, encapsulation, relay, mtu, unencrypted }) => [
      name,
      nodes.join(",") + (truncated ? ",..." : ""),
      encapsulation + (relay ? ` through ${relay}` : "") + (unencrypted ? ", not encrypted" : ""),
      `${mtu ?? "-"}`,
    ]);
  return (
    `\n${formatTable(["PODS OF", "REACH", "POD NETWORK", "MTU"], rows)}` +
    (paths.length > rowsMax ? `${paths.length - rowsMax} more paths are shown with -o yaml.\n` : "") +
    (paths.some(({ unencrypted }) => unencrypted) ? wrapParagraph("", warning) : "")
  );
}
