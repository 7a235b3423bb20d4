/** Types and helpers shared by all steps of the conversion. */
import type { NamedObject } from "#api/index.ts";
import type { ObjectMeta } from "#api/types/meta.v1.ts";
import { type ApplicationSettings, contentHashOf, type ImagePins } from "#features/releases/api/index.ts";
import type { ComposeService, Environment, ProjectFileSystem, YamlPath, Project } from "../model.ts";
import { composeLabels, shortHash, toDnsLabel, projectLabel, composeServiceOf } from "../names.ts";
import type { Diagnostics } from "../diagnostics.ts";
import { type DeployedObjects, type ImageInfo, imageInfoOf } from "./anonymous-volumes.ts";
import type { ServiceExtension } from "./extension.ts";
import type { LoadedProject, ProjectPaths } from "../load/load-project.ts";

/** The cluster that a project will run on. */
export interface TargetCluster {
  readonly namespace: string;
  /** The namespace's labels, which say what an administrator has granted it. Defaults to none. */
  readonly namespaceLabels?: Readonly<Record<string, string>>;
  /** Undefined if the objects are only printed. Empty if the user may not list nodes. */
  readonly nodes?: readonly TargetNode[] | undefined;
  /** Returns the node that can see this path from the user's machine at the same location. */
  readonly nodeWithPath?: (path: string) => string | undefined;
  /** Resolves image names to digests. Without it, pods have the names from the file. */
  readonly images?: ImagePins;
  /** Undefined if the objects are only printed. */
  readonly settings?: Pick<ApplicationSettings, "key" | "annotations">;
  /** Defaults to an empty namespace. */
  readonly deployed?: DeployedObjects;
  /** The deployed services that are not stopped, whatever their profiles. */
  readonly running?: readonly string[];
  /** By service. Defaults to the facts that are recorded on the deployed workloads. */
  readonly imageInfo?: ReadonlyMap<string, ImageInfo>;
  /** Services that get new anonymous volumes. */
  readonly renewed?: readonly string[];
  /** The service of `agent compose run`, whose anonymous volumes last only as long as its pod. */
  readonly oneOff?: string | undefined;
}

export interface TargetNode {
  readonly name: string;
  readonly address: string | undefined;
  /** The kernel's boot ID, which is the same for everything that runs on one host. */
  readonly bootId: string | undefined;
  /** If the node is a container, the host directories that are mounted into it. */
  readonly sharedDirectories: readonly string[];
  /** Set for the first node of an `agent local` cluster: the TCP ports that Docker publishes on the user's machine. */
  readonly localPorts?: readonly number[] | undefined;
}

/** Node annotation that holds `TargetNode.sharedDirectories`, one directory per line. */
export const sharedDirectoriesAnnotation = "kubun.dev/shared-directories";

/** Node annotation that holds `TargetNode.localPorts`, separated by commas. */
export const localPortsAnnotation = "kubun.dev/local-ports";

/** Returns the first node of an `agent local` cluster, or undefined for any other cluster. */
export const localNodeOf = ({ nodes }: TargetCluster): TargetNode | undefined =>
  nodes?.find(({ localPorts }) => localPorts);

export interface ConversionContext {
  readonly project: Project;
  /** Has the disabled services too. What one service needs of another must be read here, or it changes with `--profile`. */
  readonly withAllProfiles: Project;
  readonly directory: string;
  readonly paths: ProjectPaths;
  readonly environment: Environment;
  readonly templates: LoadedProject["templates"];
  readonly isStored: (variable: string) => boolean;
  readonly files: ProjectFileSystem;
  readonly target: TargetCluster;
  readonly notes: Diagnostics;
}

export interface ServiceContext extends ConversionContext {
  readonly name: string;
  readonly service: ComposeService;
  readonly extension: ServiceExtension;
  /** Returns the path of a key within the service. */
  readonly at: (...steps: YamlPath) => YamlPath;
}

export function projectMetadata({ project, target }: ConversionContext, name: string): NamedObject["metadata"] {
  return { name, namespace: target.namespace, labels: { [composeLabels.project]: projectLabel(project.name) } };
}

export const serviceSelectorOf = ({ project, name }: ServiceContext) => ({
  [composeLabels.project]: projectLabel(project.name),
  [composeLabels.service]: toDnsLabel(name),
});

/** `suffix` distinguishes a service's objects of the same kind. */
export function serviceMetadata(
  context: ServiceContext,
  suffix = "",
  annotations: ObjectMeta["annotations"] = {},
): NamedObject["metadata"] {
  return {
    name: toDnsLabel(context.name) + suffix,
    namespace: context.target.namespace,
    labels: serviceSelectorOf(context),
    annotations: { [composeLabels.service]: context.name, ...annotations },
  };
}

/**
 * Names a Secret or ConfigMap after its content, so that a change replaces the pods, while the old pods keep the old
 * content. Without the project's key, the name must not depend on the content, and the object stays mutable.
 *
 * @param use distinguishes the service's objects of this type, and is not secret
 */
export function configMetadata(context: ServiceContext, type: string, content: unknown, use: string) {
  const { settings } = context.target;
  const hash = settings ? contentHashOf(settings.key, content) : shortHash(use);
  return { metadata: serviceMetadata(context, `-${type}-${hash}`), ...(settings && { immutable: true }) };
}

/** Returns undefined if no node has inspected an image of the service. */
export function serviceImageInfo({ target, name }: Pick<ServiceContext, "target" | "name">): ImageInfo | undefined {
  const workload = target.deployed?.workloads.find((each) => composeServiceOf(each) === name);
  return target.imageInfo?.get(name) ?? (workload && imageInfoOf(workload));
}

/** Omits fields that are undefined, empty lists or empty maps. */
export function omitEmptyFields<T extends object>(fields: T): T {
  const isEmpty = (value: unknown) =>
    value === undefined || (typeof value === "object" && value !== null && Object.keys(value).length === 0);
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => !isEmpty(value))) as T;
}
