/** Warns about services that rely on sharing one host, as all containers do in Docker. Pure. */
import { assignedNodeOf } from "#features/releases/api/index.ts";
import type { ServiceContext } from "./context.ts";
import { serviceTemplateOf } from "./pod-template.ts";
import type { Workload } from "./workload.ts";

/**
 * The files do not say who connects to whom, so the services are not moved: their volumes may be on different nodes.
 *
 * @param services all services of the project, by name
 */
export function warnOfHostAccess(
  { name, service, target: { nodes = [] }, notes, at }: ServiceContext,
  services: ReadonlyMap<string, { readonly workload: Workload }>,
): void {
  if (nodes.length === 1) return;
  const { workload: own } = services.get(name)!;
  const node = assignedNodeOf(own);
  const usesGateway = service.extra_hosts?.some((entry) => entry.endsWith("=host-gateway"));
  const key = service.network_mode === "host" ? "network_mode" : usesGateway ? "extra_hosts" : undefined;
  const settings = JSON.stringify([service.environment, service.command]);
  const peers: string[] = [];
  for (const [other, { workload }] of services) {
    if (other === name || workload.kind === "DaemonSet") continue;
    const { hostNetwork, containers } = serviceTemplateOf(workload).spec!;
    const ports = containers[0]!.ports ?? [];
    const otherNode = assignedNodeOf(workload);
    if (key && (hostNetwork || ports.length > 0) && (node === undefined || node !== otherNode)) peers.push(other);
    const suffixes = hostNetwork ? [":"] : ports.map(({ hostPort }) => `:${hostPort}`);
    const addressed = nodes.find(({ address }) => suffixes.some((suffix) => settings.includes(`${address}${suffix}`)));
    if (addressed && otherNode === undefined)
      notes.warn(
        at(),
        `${name} uses the address of ${addressed.name}, but ${other} may run on another node; if it connects to ${other}, set x-kubun.node there`,
      );
  }
  if (peers.length > 0)
    notes.warn(
      at(key!),
      `${name} reaches ${peers.join(", ")} through the host only on the same node, but they may run on different nodes; give them the same x-kubun.node`,
    );
  else if (usesGateway && node === undefined && own.kind !== "DaemonSet")
    notes.warn(
      at("extra_hosts"),
      `host-gateway is whichever node runs ${name}; to reach a program on one machine, set x-kubun.node`,
    );
}
