/**
 * Decides where a bind mount leads (docs/internals/applications.md#relative-paths). An absolute path is a path on a
 * node. For a relative path:
 *
 *     this checkout is on the node ──────────────► the path itself, as in Docker
 *     the project runs from a checkout on a node ─► the path in that checkout, unless it is read-only and was edited
 *     a service writes to it ────────────────────► a subdirectory of the project's claim
 *     otherwise ─────────────────────────────────► an uploaded copy
 */
import { posix } from "node:path";
import * as v from "valibot";
import { hostMountsOf, normalizeHostPath } from "#api/index.ts";
import type { VolumeMount } from "#api/types/core.v1.ts";
import { getKey, lookupTable } from "#lib/base/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import { assignedNodeOf } from "#features/releases/api/index.ts";
import { isWithinDirectory, portablePath } from "../load/local-paths.ts";
import type { ProjectFileSystem, ServiceVolume, YamlPath } from "../model.ts";
import { composeAnnotations, composeServiceOf, pathOnNode, shortHash, toDnsLabel } from "../names.ts";
import { localNodeOf, omitEmptyFields, type ServiceContext } from "./context.ts";
import type { ServiceExtension } from "./extension.ts";
import { claimOf, type ConvertedMount } from "./mounts.ts";
import { serviceTemplateOf } from "./pod-template.ts";
import { uploadOf } from "./uploads.ts";

interface Bind {
  /** Absolute, on the user's machine. */
  readonly source: string;
  readonly mount: ConvertedMount["mount"];
  readonly at: YamlPath;
}

const propagations = lookupTable<VolumeMount["mountPropagation"]>({
  slave: "HostToContainer",
  rslave: "HostToContainer",
  shared: "Bidirectional",
  rshared: "Bidirectional",
});

export function bindOf(
  context: ServiceContext,
  { source = "", bind }: ServiceVolume,
  given: ConvertedMount["mount"],
  path: YamlPath,
): ConvertedMount | undefined {
  const { files, notes, directory, paths, service } = context;
  if (/(^|\/)(docker|podman)\.sock$/.test(source)) {
    return notes.reject(
      path,
      `${source} is the Docker socket, which the cluster does not have; ${socketAdviceOf(context)}`,
    );
  }
  const mountPropagation = propagations[bind?.propagation ?? ""];
  if (mountPropagation === "Bidirectional" && !service.privileged)
    return notes.reject(path, "a shared mount needs privileged: true");
  const mount = omitEmptyFields({ ...given, mountPropagation });
  const node = nodeSharing(context, source);
  if (bind?.create_host_path === false && node !== undefined && !files.stat(source))
    return notes.reject(path, `${source} does not exist`);
  if (!paths.relative.has(source))
    return hostPathOf(
      context,
      source,
      { mount, isBackedUp: node !== undefined && isWithinDirectory(source, directory) },
      path,
    );
  return relativeBindOf(context, { source, mount, at: path }, node);
}

function socketAdviceOf({ name, service: { image = "" } }: ServiceContext): string {
  if (/(^|\/)(traefik|caddy-docker-proxy)\b/.test(image))
    return `remove the service ${name}: kubun's own proxy reads the other services' labels. If it defines middlewares, move those labels to a service that uses them`;
  if (/nginx-?proxy|acme-companion|docker-gen/.test(image))
    return `remove the service ${name}, and replace each VIRTUAL_HOST with x-kubun.host`;
  return `remove this mount if ${name} works without it, or else the service`;
}

/** Returns the service's node if it sees a path of the user's machine at the same location. */
function nodeSharing({ target, extension }: ServiceContext, source: string): string | undefined {
  const local = target.nodeWithPath?.(source);
  if (local === undefined || (extension.node ?? local) === local) return local;
  const shared = target.nodes?.find(({ name }) => name === extension.node)?.sharedDirectories;
  return shared?.some((each) => isWithinDirectory(source, each)) ? extension.node : undefined;
}

function relativeBindOf(
  context: ServiceContext,
  bind: Bind,
  localNode: string | undefined,
): ConvertedMount | undefined {
  const { files, directory, target, notes } = context;
  const { source, mount, at } = bind;
  const path = portablePath(directory, source);
  const isOfProject = isWithinDirectory(source, directory);
  const isFile = files.stat(source)?.isFile === true;
  const isData = isWrittenPath(context, source) || (path !== "" && showsDataOfOthers(context, source));
  const upload = isData ? undefined : uploadOf(context, source, mount.mountPath);
  const copy = typeof upload === "object" ? upload : undefined;
  const contentHash = copy && shortHash(copy.source);
  if (localNode !== undefined) {
    if (copy && isFile && isOfProject && !isPrivateFile(context, source)) return copy;
    const converted = checkoutMountOf(bind, localNode, { directory: pathOnNode(directory), path, contentHash });
    return { ...converted, isBackedUp: isOfProject || isNewWritablePath(context, converted, localNode) };
  }
  const kept = keptCheckoutMountOf(context, bind, { path, isData, contentHash });
  if (kept ?? copy) return kept ?? copy;
  if (isData && !isFile && isOfProject) return projectDirectoryMountOf(context, bind, path);
  if (target.nodes === undefined) return hostPathOf(context, source, { mount }, at);
  const result =
    upload ??
    (isFile ? uploadOf(context, source, mount.mountPath) : "it is writable and outside the project directory");
  if (typeof result === "string")
    return notes.reject(
      at,
      `no cluster node can access ${source}, and it cannot be uploaded, because ${result}; ${shareHintOf(context)}put the files into the image or a named volume, or write a node's absolute path`,
    );
  notes.warn(at, "no cluster node can access this file, so the container gets a read-only copy");
  return result;
}

const shareHintOf = ({ target }: ServiceContext): string =>
  localNodeOf(target) ? 'create the cluster again with "agent local create --share .", ' : "";

/** Returns true if a service can write to the path, as certbot does to certificates. A copy would become stale. */
export const isWrittenPath = ({ paths }: ServiceContext, path: string): boolean =>
  paths.writable.some((each) => isWithinDirectory(path, each));

/** True for a backup job's `./data:ro` beside `./data/db`, but not for a site that mounts its own `./site/uploads`. */
const showsDataOfOthers = ({ paths, service }: ServiceContext, directory: string): boolean =>
  paths.writable.some(
    (each) => isWithinDirectory(each, directory) && !service.volumes?.some(({ source }) => source === each),
  );

/** A key may need its owner and mode. If the Compose file is just as private, that is only the checkout's umask. */
function isPrivateFile({ files, paths }: ServiceContext, path: string): boolean {
  const own = files.stat(path)?.permissions;
  const usual = files.stat(paths.composeFile)?.permissions;
  if (own === undefined || own.mode & 0o004) return false;
  return own.uid !== usual?.uid || (own.mode & 0o044) !== (usual.mode & 0o044);
}

function checkoutMountOf(
  { mount, at }: Bind,
  node: string,
  checkout: NonNullable<ConvertedMount["checkout"]>,
): ConvertedMount {
  return {
    mount,
    node,
    checkout,
    pinnedAt: at,
    source: { hostPath: { path: posix.join(checkout.directory, checkout.path) } },
  };
}

/** `contentHashes` has every mounted path. The hash is empty unless the mount could be replaced by an upload. */
const hostCheckoutSchema = v.object({
  node: v.string(),
  directory: v.string(),
  contentHashes: v.record(v.string(), v.string()),
});
export type HostCheckout = v.InferOutput<typeof hostCheckoutSchema>;

export function hostCheckoutOf(mounts: readonly ConvertedMount[]): HostCheckout | undefined {
  const all = mounts.flatMap(({ checkout, node }) => (checkout ? { ...checkout, node: node! } : []));
  const contentHashes = Object.fromEntries(all.map(({ path, contentHash = "" }) => [path, contentHash]));
  return all[0] && { node: all[0].node, directory: all[0].directory, contentHashes };
}

/** The directory comes from the cluster, so the mount is never `isBackedUp`: it must not create a backup rule. */
function keptCheckoutMountOf(
  context: ServiceContext,
  bind: Bind,
  { path, isData, contentHash }: { path: string; isData: boolean; contentHash: string | undefined },
): ConvertedMount | undefined {
  const { settings, nodes = [] } = context.target;
  const checkout = tryDecodeJson(hostCheckoutSchema, settings?.annotations[composeAnnotations.hostCheckout]);
  if (checkout === undefined) return undefined;
  const { directory, contentHashes } = checkout;
  const hostPath = posix.join(directory, path);
  const earlier = earlierPlacementsOf(context);
  // A restore may have taken the files to another node.
  const user = earlier.find(({ volumes }) => volumes.some((each) => each.hostPath?.path === hostPath));
  const node = user?.node ?? checkout.node;
  const isGone = nodes.length > 0 && !nodes.some(({ name }) => name === node);
  if (isGone || (context.extension.node ?? node) !== node) return undefined;

  const usesClaim = earlier.some(({ volumes }) =>
    volumes.some((each) => isProjectDirectoryClaim(each.persistentVolumeClaim?.claimName ?? "")),
  );
  // The data has moved into the cluster, and the record is out of date.
  if (isData && usesClaim && user === undefined) return undefined;
  const recordedHash = getKey(contentHashes, path);
  const isNewData = isData && !usesClaim && !context.files.stat(bind.source)?.isFile;
  if (!(recordedHash !== undefined || isNewData) || (contentHash !== undefined && contentHash !== recordedHash))
    return undefined;
  if (contentHash === undefined)
    context.notes.warn(
      bind.at,
      `./${path} is ${node}:${hostPath}, because the project was deployed from there; your own files are not used`,
    );
  return checkoutMountOf(bind, node, { directory, path, contentHash: recordedHash });
}

/** Describes the project's workloads, the service's own first. Omits the nodes that are known to have been removed. */
function earlierPlacementsOf({ target: { deployed, nodes = [] }, name }: ServiceContext) {
  const all = [...(deployed?.workloads ?? []), ...(deployed?.removed ?? [])].map((workload) => {
    const node = assignedNodeOf(workload);
    const { spec } = serviceTemplateOf(workload);
    return {
      isOwn: composeServiceOf(workload) === name,
      volumes: spec!.volumes ?? [],
      mounts: hostMountsOf(spec),
      node: nodes.length === 0 || nodes.some((each) => each.name === node) ? node : undefined,
    };
  });
  return all.sort((a, b) => Number(b.isOwn) - Number(a.isOwn));
}

/** `toDnsLabel` never yields two hyphens in a row, so this cannot clash with a named volume. */
const projectDirectorySuffix = "--directory";

export const isProjectDirectoryClaim = (name: string): boolean => name.includes(projectDirectorySuffix);

function projectDirectoryMountOf(context: ServiceContext, { source, mount, at }: Bind, path: string): ConvertedMount {
  const { files, notes, target } = context;
  const name = projectDirectoryClaimName(context, source);
  const where = `./${path} is stored in the cluster, in the volume ${name}`;
  if (hasFiles(files, source))
    notes.warn(
      at,
      `${where}, and your own files are not uploaded; to use them, ${shareHintOf(context)}mount the directory with :ro everywhere, or copy them with "agent compose cp"`,
    );
  else if (!target.deployed?.claims.some(({ metadata }) => metadata.name === name))
    notes.warn(at, `${where}, because no node is known to have this directory`);
  const subPath = [path, mount.subPath].filter(Boolean).join("/");
  return { ...claimOf(context, name, {}), mount: { ...mount, ...(subPath && { subPath }) } };
}

function hasFiles(files: ProjectFileSystem, directory: string): boolean {
  try {
    return files.list(directory).some((name) => !name.startsWith(".git"));
  } catch {
    // A local container has taken over the directory.
    return true;
  }
}

/** The scheduler chooses the node of the main claim once. Services that are assigned to other nodes need their own. */
function projectDirectoryClaimName(context: ServiceContext, source: string): string {
  const { withAllProfiles: project, paths, target, extension } = context;
  const name = toDnsLabel(project.name) + projectDirectorySuffix;
  const assignments = Object.values(project.services).flatMap(({ volumes = [], "x-kubun": own }) => {
    const node = (own as ServiceExtension | null | undefined)?.node;
    return volumes.flatMap(({ source: path = "" }) =>
      typeof node === "string" && paths.relative.has(path) && paths.writable.includes(path) ? { node, path } : [],
    );
  });
  const node =
    extension.node ??
    assignments.find(({ path }) => isWithinDirectory(path, source) || isWithinDirectory(source, path))?.node;
  if (node === undefined) return name;
  const claims = target.deployed?.claims.filter(({ metadata }) => isProjectDirectoryClaim(metadata.name)) ?? [];
  const nodes = new Map(
    claims.map(({ metadata }) => [metadata.name, metadata.annotations?.["volume.kubernetes.io/selected-node"]]),
  );
  const own = `${name}-${toDnsLabel(node)}`;
  if (nodes.has(own)) return own;
  // The claim may have been moved or restored to this node.
  const moved = [...nodes.keys()].find((each) => nodes.get(each) === node);
  return moved ?? ((nodes.get(name) ?? assignments[0]?.node ?? node) === node ? name : own);
}

/** A host path pins the pod to one node, where it stays whoever deploys next. */
export function hostPathOf(
  context: ServiceContext,
  source: string,
  use: Pick<ConvertedMount, "mount" | "isDevice" | "isBackedUp">,
  at: YamlPath,
): ConvertedMount | undefined {
  const { target, extension, notes } = context;
  const path = pathOnNode(source);
  const attachment = { ...use, source: { hostPath: { path } } };
  // These files exist on every node.
  if (/^\/etc\/(localtime|timezone)$/.test(source)) return attachment;
  const earlier = earlierPlacementsOf(context).filter(({ node }) => node !== undefined);
  const local = target.nodeWithPath?.(source);
  const only = target.nodes?.length === 1 ? target.nodes[0]!.name : undefined;
  const node =
    extension.node ??
    earlier.find(({ volumes }) => volumes.some(({ hostPath }) => hostPath?.path === path))?.node ??
    local ??
    earlier.find(({ isOwn }) => isOwn)?.node ??
    only;
  if (node !== undefined) {
    // A tenant can edit the deployed workloads, so they must not choose the node whose files a backup reads.
    const isNew = node === (extension.node ?? local ?? only) && isNewWritablePath(context, attachment, node);
    return { ...attachment, node, pinnedAt: at, isBackedUp: isNew || (use.isBackedUp === true && node === local) };
  }
  if (target.nodes !== undefined) return notes.reject(at, `set x-kubun.node to the node that has ${source}`);
  notes.warn(at, `${source} is a path on whichever node runs the pod; set x-kubun.node to choose the node`);
  return attachment;
}

/** A path that was deployed without a backup rule may be far too large, so the user is asked about it instead. */
function isNewWritablePath(
  context: ServiceContext,
  { mount, source, isDevice }: ConvertedMount,
  node: string,
): boolean {
  const path = normalizeHostPath(source.hostPath!.path);
  const isDeployed = earlierPlacementsOf(context).some(
    (each) => (each.node ?? node) === node && each.mounts.some((old) => old.isWritable && old.path === path),
  );
  return !mount.readOnly && !isDevice && !isDeployed;
}
