/** Tells where the published ports of a project answer, and what keeps them closed. */
import { resourceReferences } from "#api/client/index.ts";
import { describeFilteredPort, findFilteredPorts, firewalledPortsOf } from "#api/kubun/index.ts";
import { formatUserCommand, oneLine } from "#cli/output/index.ts";
import {
  composeServiceOf,
  emptyIfDenied,
  type ProjectHandle,
  servicePodsOf,
  takeProjectSnapshot,
} from "../api/index.ts";

export async function describePublishedPorts(handle: ProjectHandle, isNewRelease: boolean): Promise<string> {
  const [snapshot, { items: nodes }] = await Promise.all([
    takeProjectSnapshot(handle, []),
    handle.client.list(resourceReferences.nodes).catch(emptyIfDenied),
  ]);
  const places = snapshot.services.flatMap((service) => {
    const name = composeServiceOf(service)!;
    const ports = new Set(firewalledPortsOf(service).map(({ number }) => number));
    const pods = servicePodsOf(snapshot, name).filter(({ metadata }) => !metadata.deletionTimestamp);
    const on = new Set(pods.flatMap(({ spec }) => spec.nodeName ?? []));
    const isLocal = service.spec?.externalTrafficPolicy === "Local" && ports.size > 0 && on.size > 0;
    return isLocal && on.size < nodes.length
      ? `${name} publishes port ${[...ports].join(", ")} on ${[...on].join(", ")}`
      : [];
  });
  const isPublished = [...snapshot.services, ...snapshot.pods].some((each) => firewalledPortsOf(each).length > 0);
  const unknown =
    isNewRelease && isPublished && nodes.length === 0
      ? [
          `If a node's firewall closes a published port, "${formatUserCommand("agent status")}" shows an administrator how to open it.`,
        ]
      : [];
  const closed = findFilteredPorts({ ...snapshot, nodes }).map(describeFilteredPort);
  return [...places, ...closed, ...unknown].map((line) => `${oneLine(line)}\n`).join("");
}
