/** Decides which node a service must run on, and explains why. Pure. */
import { isEnabledWith } from "../load/selection.ts";
import type { YamlPath } from "../model.ts";
import type { ServiceContext } from "./context.ts";
import { networkOwnerOf, sharesNetwork } from "./shared-network.ts";
import type { Placement } from "./workload.ts";
import type { ConvertedMount } from "./mounts.ts";

/** A key of the Compose file that ties a service to a node. */
interface Pin {
  readonly service: string;
  readonly node: string;
  readonly at: YamlPath;
  /** A predicate, such as `mounts ./certs from m1`. */
  readonly cause: string;
  /** An imperative sentence without its period. */
  readonly remedy: string;
}

/**
 * Services that are linked by claims or by a shared network, even indirectly, must run on the same node. A claim does not
 * tie a service to one that may be disabled, such as a backup tool, which would move services away from their data.
 *
 * @param all includes the disabled users of networks
 */
export function placementOf(
  context: ServiceContext,
  all: readonly ServiceContext[],
  attachments: ReadonlyMap<string, readonly ConvertedMount[]>,
): Placement {
  const claimsOf = ({ name }: ServiceContext) =>
    attachments.get(name)!.flatMap(({ source }) => source.persistentVolumeClaim?.claimName ?? []);
  const networkOf = ({ name, service }: ServiceContext) => networkOwnerOf(service) ?? name;
  const isRequired = ({ service }: ServiceContext): boolean => isEnabledWith(context.service, service);
  const names = Object.keys(context.withAllProfiles.services);
  const ordered = all.toSorted((a, b) => names.indexOf(a.name) - names.indexOf(b.name));
  const group = new Set([context]);
  for (const member of group) {
    for (const other of ordered)
      if (
        networkOf(other) === networkOf(member) ||
        (isRequired(other) && claimsOf(other).some((claim) => claimsOf(member).includes(claim)))
      )
        group.add(other);
  }
  const members = [...group];
  const pins = members.flatMap((member) => pinsOf(member, attachments.get(member.name)!));
  const nodes = new Set(
    pins.flatMap(({ service, node }) => (Object.hasOwn(context.project.services, service) ? node : [])),
  );
  if (nodes.size > 1)
    context.notes.reject(context.at(), `its volumes tie it to several nodes: ${[...nodes].join(", ")}`);
  // The scheduler already keeps the users of a single claim together.
  const needsAffinity =
    members.length > 1 &&
    (new Set(members.flatMap(claimsOf)).size > 1 || members.some(({ service }) => networkOwnerOf(service)));
  // Profiles may be alternatives, on different nodes.
  const pin = pins.find(({ node }) => nodes.size === 0 || nodes.has(node));
  return {
    node: pin?.node,
    reason: pin && explain(context, pin),
    companions: needsAffinity ? members.map(({ name }) => name).sort() : [],
    followedClaims: members
      .filter(({ service }) => networkOwnerOf(service) === context.name)
      .flatMap((user) =>
        // The external claim of a service that may be disabled need not exist. The owner creates the other claims.
        attachments
          .get(user.name)!
          .filter(({ source, external }) => source.persistentVolumeClaim && (!external || isRequired(user))),
      ),
  };
}

function pinsOf({ name: service, extension, at }: ServiceContext, own: readonly ConvertedMount[]): readonly Pin[] {
  if (extension.node !== undefined) {
    const { node } = extension;
    return [
      { service, node, at: at("x-kubun", "node"), cause: `is assigned to ${node}`, remedy: "Remove x-kubun.node" },
    ];
  }
  return own.flatMap(({ node, pinnedAt, source, isDevice, checkout }) => {
    if (node === undefined) return [];
    const path = checkout ? `./${checkout.path}` : source.hostPath!.path;
    const remedy = isDevice
      ? "Remove the device"
      : "Move the files to a named volume, or mount each small file read-only from the project directory";
    return [{ service, node, at: pinnedAt!, cause: `mounts ${path} from ${node}`, remedy }];
  });
}

/** Also warns, unless the cluster has a single node or the user asked for the pin. */
function explain(context: ServiceContext, pin: Pin): string {
  const { name, notes, target, extension } = context;
  const { service, node, at, cause, remedy } = pin;
  const subject =
    service === name
      ? `service "${name}"`
      : `service "${name}" shares a ${sharesNetwork(context) ? "network" : "volume"} with "${service}", which`;
  if ((target.nodes?.length ?? 0) > 1 && extension.node === undefined)
    notes.warn(at, `${subject} ${cause}, so it cannot move if ${node} is drained or fails. ${remedy}`);
  // The way to a file outside the project differs between checkouts.
  const location = notes.locate(at)?.replace(/^\.\.\/(.*\/)?/, "");
  return `${subject} ${cause}${location ? ` (${location})` : ""}. ${remedy}, and run "agent compose up".`;
}
