/** Converts a project into ordinary Kubernetes objects. Pure. */
import { hostPathId, isSystemPath, type KubeObject, normalizeHostPath } from "#api/index.ts";
import { kindNameKey } from "#features/releases/api/index.ts";
import { isValidService } from "../load/checks.ts";
import type { LoadedProject } from "../load/load-project.ts";
import type { ProjectFileSystem, Project } from "../model.ts";
import { composeServiceOf } from "../names.ts";
import { Diagnostics } from "../diagnostics.ts";
import { hasHealthcheck, convertContainer } from "./container.ts";
import { type ConversionContext, type ServiceContext, type TargetCluster } from "./context.ts";
import {
  type ProjectExtension,
  type ServiceExtension,
  projectExtensionKeys,
  readExtension,
  serviceExtensionKeys,
} from "./extension.ts";
import { checkKeySupport } from "./keys.ts";
import { portExposureOf, networkPoliciesOf } from "./network.ts";
import { placementOf } from "./placement.ts";
import { routingByService } from "./routes.ts";
import { networkUsersOf, sharesNetwork, withDirectNetworkModes } from "./shared-network.ts";
import { convertMounts } from "./storage.ts";
import { needsRecreateStrategy, type Workload, workloadOf } from "./workload.ts";
import type { ConvertedMount } from "./mounts.ts";
import { type HostCheckout, hostCheckoutOf } from "./bind-mounts.ts";
import { warnOfHostAccess } from "./host-access.ts";
import { isStoredIn } from "../load/stored-uses.ts";

export interface ConvertedProject extends Pick<LoadedProject, "hasStoredHosts" | "variableAuthors" | "blanks"> {
  readonly project: Project;
  readonly namespace: string;
  /** Objects that do not belong to a single service. */
  readonly shared: readonly KubeObject[];
  readonly services: ReadonlyMap<string, ConvertedService>;
  /** Services that are defined but not enabled by any profile. Their objects are left unchanged. */
  readonly disabled: readonly string[];
  /** How many releases to keep, if the files say so. */
  readonly historyLimit: number | undefined;
  readonly warnings: readonly string[];
  /** Converts the project again, once more is known about the target. */
  readonly retarget: (changes: Partial<TargetCluster>) => ConvertedProject;
  readonly images?: TargetCluster["images"];
  /** The key that the names of Secrets depend on. */
  readonly key: string | undefined;
  /** Where the relative paths lead, if that is a checkout on a node. */
  readonly checkout: HostCheckout | undefined;
  /** The read-only mounts from that checkout, as `NODE:/PATH`. */
  readonly sourcePaths: readonly string[];
}

export interface ConvertedService {
  readonly workload: Workload;
  /** Objects that must exist before the workload. Several services may share a claim. */
  readonly objects: readonly KubeObject[];
  readonly externals: readonly NonNullable<ConvertedMount["external"]>[];
  readonly urls: readonly string[];
  /** The bind mounts that backups are to include, as `NODE:/PATH`. */
  readonly savedPaths: readonly string[];
}

/** Throws a ComposeError that lists everything that is unsupported or invalid. */
export function convertProject(
  loaded: LoadedProject,
  files: ProjectFileSystem,
  target: TargetCluster,
): ConvertedProject {
  const { directory, paths, environment, templates, disabled } = loaded;
  const project = withDirectNetworkModes(loaded.project);
  const withAllProfiles = withDirectNetworkModes(withValidDisabledServices(loaded));
  const notes = new Diagnostics(loaded.locate, new Set(loaded.warnings));
  const isStored = (name: string) => isStoredIn(loaded, name) || Object.hasOwn(loaded.variableAuthors ?? {}, name);
  const context: ConversionContext = {
    project,
    withAllProfiles,
    directory,
    paths,
    environment,
    templates,
    isStored,
    files,
    target: { ...target, oneOff: undefined },
    notes,
  };
  checkKeySupport(project, notes);
  const contexts = Object.keys(project.services).map((name) => serviceContextOf(context, name));
  if (contexts.length === 0)
    notes.reject(
      [],
      disabled.length > 0 ? "no profile enables a service; pass --profile" : "the project has no service",
    );
  const unreported = new Diagnostics(loaded.locate);
  const disabledAmong = (names: readonly string[]): readonly ServiceContext[] =>
    disabled
      .filter((name) => names.includes(name) && Object.hasOwn(withAllProfiles.services, name))
      .map((name) => serviceContextOf({ ...context, project: withAllProfiles, notes: unreported }, name));
  const disabledUsers = disabledAmong(contexts.flatMap(networkUsersOf));
  const all = [...contexts, ...disabledUsers];
  // The other services are placed with the lasting volumes of a one-off container's service.
  const attachments = new Map([
    ...contexts.map(
      (each) =>
        [each.name, convertMounts(each.name === target.oneOff ? { ...each, notes: unreported } : each)] as const,
    ),
    ...disabledUsers.map((each) => [each.name, unreported.attempt([], () => convertMounts(each)) ?? []] as const),
  ]);
  const routings = routingByService(contexts, disabledAmong(target.running ?? []));
  // `compose start` runs a stopped service under the policies of this conversion.
  const remaining = disabledAmong(target.deployed?.workloads.flatMap((each) => composeServiceOf(each) ?? []) ?? []);
  const services = contexts.map((each): [string, ConvertedService] => {
    const own = each.name === target.oneOff ? convertMounts({ ...each, target }) : attachments.get(each.name)!;
    const { objects: routes, urls, port: routedPort } = routings.get(each.name)!;
    const exposure = portExposureOf(each);
    // The virtual IP moves from the old pod to the new pod without losing a request only if a health check gates it.
    const handsOver = hasHealthcheck(each) && !needsRecreateStrategy(each, { attachments: own, exposure });
    const isBalanced = exposure.isBalanced || routedPort !== undefined || handsOver;
    // In a shared network, the port may be another service's.
    const process = convertContainer(each, { routedPort: sharesNetwork(each) ? undefined : routedPort, isBalanced });
    const placement = placementOf(each, all, attachments);
    const workload = workloadOf(each, { process, exposure, attachments: own, placement });
    const needed = [...own, ...placement.followedClaims];
    const objects = [
      ...needed.flatMap(({ object }) => object ?? []),
      ...(process.secret ? [process.secret] : []),
      ...exposure.objects,
      ...routes,
    ];
    const externals = needed.flatMap(({ external }) => external ?? []);
    return [each.name, { workload, objects, urls, externals, savedPaths: own.flatMap(savedPathOf) }];
  });
  const mounts = contexts.flatMap(({ name }) => attachments.get(name)!);
  const conversion = {
    key: target.settings?.key,
    checkout: hostCheckoutOf(mounts),
    sourcePaths: mounts.flatMap(({ node, checkout, source }) =>
      checkout?.contentHash ? hostPathId(node!, normalizeHostPath(source.hostPath!.path)) : [],
    ),
    project,
    disabled,
    hasStoredHosts: loaded.hasStoredHosts,
    variableAuthors: loaded.variableAuthors,
    blanks: loaded.blanks,
    namespace: target.namespace,
    historyLimit: readExtension<ProjectExtension>(project["x-kubun"], projectExtensionKeys, ["x-kubun"], notes)
      .history_limit,
    shared: networkPoliciesOf(context, [...contexts, ...remaining]),
    services: new Map(services),
  };
  rejectClashes(conversion, notes);
  for (const each of contexts) warnOfHostAccess(each, conversion.services);
  notes.check();
  const retarget = (changes: Partial<TargetCluster>) => convertProject(loaded, files, { ...target, ...changes });
  return { ...conversion, warnings: notes.warnings, images: target.images, retarget };
}

/** Loading checks only the enabled services, because a mistake in another must not stop a command. */
function withValidDisabledServices({ project, withAllProfiles }: LoadedProject): Project {
  const services = Object.entries({ ...withAllProfiles.services, ...project.services }).filter(
    ([name]) => Object.hasOwn(project.services, name) || isValidService(withAllProfiles, name),
  );
  return { ...withAllProfiles, services: Object.fromEntries(services) };
}

function savedPathOf({ isBackedUp, node, source }: ConvertedMount): readonly string[] {
  if (!isBackedUp || node === undefined) return [];
  const path = normalizeHostPath(source.hostPath!.path);
  return isSystemPath(path) ? [] : [hostPathId(node, path)];
}

/** Returns each object once, in a valid order for applying. */
export function objectsInApplyOrder(
  { shared, services }: Pick<ConvertedProject, "shared" | "services">,
  names: Iterable<string> = services.keys(),
): readonly KubeObject[] {
  const chosen = Array.from(names, (name) => services.get(name)!);
  const all = [...shared, ...chosen.flatMap(({ objects }) => objects), ...chosen.map(({ workload }) => workload)];
  return [...new Map(all.map((object) => [kindNameKey(object), object])).values()];
}

function serviceContextOf(context: ConversionContext, name: string): ServiceContext {
  const service = context.project.services[name]!;
  const at: ServiceContext["at"] = (...steps) => ["services", name, ...steps];
  const extension = readExtension<ServiceExtension>(
    service["x-kubun"],
    serviceExtensionKeys,
    at("x-kubun"),
    context.notes,
  );
  if (extension.timezone !== undefined && extension.schedule === undefined)
    context.notes.warn(
      at("x-kubun", "timezone"),
      "has no effect without a schedule; for the container's clock, set the variable TZ",
    );
  const { nodes } = context.target;
  if (extension.node !== undefined && nodes?.length && !nodes.some((node) => node.name === extension.node)) {
    context.notes.reject(
      at("x-kubun", "node"),
      `the cluster has no such node; its nodes are ${nodes.map((node) => node.name).join(", ")}`,
    );
  }
  return { ...context, name, service, extension, at };
}

/** The services `a_b` and `a-b` would get objects with the same name, as would `web-http` and the routes of `web`. */
function rejectClashes({ services }: Pick<ConvertedProject, "services">, notes: Diagnostics): void {
  const all = [...services.values()]
    .flatMap(({ objects }) => objects)
    .filter((object) => composeServiceOf(object) !== undefined);
  for (const [key, twins] of Map.groupBy(all, kindNameKey)) {
    const [first, second] = new Set(twins.map(composeServiceOf));
    if (second !== undefined)
      notes.reject(["services", second], `this service and ${first} would both have the ${key}; rename one of them`);
  }
}
