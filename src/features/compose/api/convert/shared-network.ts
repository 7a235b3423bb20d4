/** Converts `network_mode: service:NAME`. Each service keeps its own pod, which joins the other pod's network. */
import { joinNetworkAnnotation, sharedNetworkAnnotation } from "#api/kubun/index.ts";
import { getKey, mapValues } from "#lib/base/index.ts";
import type { ComposeService, Project, StringMapping } from "../model.ts";
import { projectLabel, toDnsLabel } from "../names.ts";
import type { ServiceContext } from "./context.ts";

/** Returns the name of the service whose network this one uses. */
export const networkOwnerOf = ({ network_mode: mode }: ComposeService): string | undefined =>
  mode?.startsWith("service:") ? mode.slice("service:".length) : undefined;

/** Includes the disabled services, unless they could not join. */
export function networkUsersOf(context: ServiceContext): readonly string[] {
  const { services } = canShareNetwork(context) ? context.withAllProfiles : context.project;
  return Object.keys(services).filter((other) => networkOwnerOf(services[other]!) === context.name);
}

const canShareNetwork = ({ service, extension }: ServiceContext): boolean =>
  (service.scale ?? service.deploy?.replicas ?? 1) <= 1 && service.deploy?.mode !== "global" && !extension.schedule;

/** Makes each `service:NAME` name the end of its chain, or the host. Loading has rejected cycles. */
export function withDirectNetworkModes(project: Project): Project {
  const modeOf = (service: ComposeService): string | undefined => {
    const owner = getKey(project.services, networkOwnerOf(service) ?? "");
    const next = owner && modeOf(owner);
    return next === "host" || next?.startsWith("service:") ? next : service.network_mode;
  };
  const services = mapValues(project.services, (each) =>
    networkOwnerOf(each) ? { ...each, network_mode: modeOf(each)! } : each,
  );
  return { ...project, services };
}

/** Returns the pod's annotations, and rejects what cannot work in a shared network. */
export function sharedNetworkAnnotationsOf(context: ServiceContext): StringMapping {
  const { project, name, service, notes, at } = context;
  const networkNameOf = (owner: string) => `${projectLabel(project.name)}/${toDnsLabel(owner)}`;
  const owner = networkOwnerOf(service);
  if (owner !== undefined) {
    if (service.ports?.length)
      notes.reject(at("ports"), `the service uses the network of ${owner}; publish its ports there`);
    for (const key of ["dns_opt", "dns_search"] as const)
      if (service[key]?.length)
        notes.warn(at(key), `has no effect, because the service uses the resolv.conf of ${owner}`);
    return { [joinNetworkAnnotation]: networkNameOf(owner) };
  }
  const [user] = networkUsersOf(context);
  if (user === undefined) return {};
  if (!canShareNetwork(context))
    notes.reject(at(), `${user} uses its network, so it must be one container that keeps running`);
  return { [sharedNetworkAnnotation]: networkNameOf(name) };
}

export const sharesNetwork = (context: ServiceContext): boolean =>
  networkOwnerOf(context.service) !== undefined || networkUsersOf(context).length > 0;
