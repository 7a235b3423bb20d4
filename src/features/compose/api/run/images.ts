/** Reads what a project's conversion needs to know about the cluster, and pins its images to digests. */
import { resourceReferences } from "#api/client/index.ts";
import { internalAddressOf, isConditionTrue, isDigestReference, type Manifest } from "#api/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import {
  type ApplicationState,
  ImagePins,
  deletePullPods,
  isClaim,
  isWorkload,
  readApplicationState,
  removedManifestsOf,
} from "#features/releases/api/index.ts";
import { type ImageInfo, imageInfoOf, parseImageInfo } from "../convert/anonymous-volumes.ts";
import { localPortsAnnotation, sharedDirectoriesAnnotation, type TargetCluster } from "../convert/context.ts";
import type { Workload } from "../convert/workload.ts";
import type { Project } from "../model.ts";
import { ComposeError } from "../diagnostics.ts";
import { composeServiceOf, projectSelector } from "../names.ts";
import { readNamespaceLabels } from "./namespace.ts";
import { emptyIfDenied, type ProjectHandle, servicePodsOf } from "./observer.ts";
import { isStopped } from "./workloads.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";
import { releaseContextOf } from "./application.ts";
import { serviceImageOf } from "../convert/container.ts";
import type { ConvertedProject } from "../convert/convert.ts";

export type ClusterInventory = Required<
  Pick<TargetCluster, "namespace" | "namespaceLabels" | "nodes" | "images" | "deployed" | "running" | "settings">
> & { readonly state: ApplicationState };

/** If the user may not list nodes, `nodes` is empty, which the conversion takes as unknown. */
export async function readClusterInventory(handle: ProjectHandle, project?: Project): Promise<ClusterInventory> {
  const { client, namespace } = handle;
  const [nodes, images, state, namespaceLabels] = await Promise.all([
    client.list(resourceReferences.nodes).catch(emptyIfDenied),
    readProjectPins(handle, project),
    readApplicationState(releaseContextOf(handle)),
    readNamespaceLabels(handle),
  ]);
  const workloads = state.present.filter(isWorkload) as Workload[];
  return {
    namespace,
    namespaceLabels,
    nodes: nodes.items.map((node) => ({
      name: node.metadata.name,
      address: internalAddressOf(node),
      bootId: node.status?.nodeInfo?.bootID,
      sharedDirectories: node.metadata.annotations?.[sharedDirectoriesAnnotation]?.split("\n") ?? [],
      localPorts: node.metadata.annotations?.[localPortsAnnotation]?.split(",").map(Number),
    })),
    deployed: {
      claims: state.present.filter(isClaim) as Manifest<PersistentVolumeClaim>[],
      workloads,
      removed: removedManifestsOf(state).filter(isWorkload) as Workload[],
    },
    running: workloads.flatMap((each) => (isStopped(each) ? [] : (composeServiceOf(each) ?? []))),
    state,
    settings: state.settings,
    images,
  };
}

/** A build stands in only for the image of a service that has `build`, so `project` must include all profiles. */
export const builtImagesOf = (project: Project | undefined): readonly string[] =>
  Object.entries(project?.services ?? {}).flatMap(([name, service]) =>
    service.build ? serviceImageOf({ project: project!, name, service }) : [],
  );

export const readProjectPins = (handle: ProjectHandle, project: Project | undefined): Promise<ImagePins> =>
  ImagePins.read(releaseContextOf(handle), builtImagesOf(project));

/**
 * Records the digests that the names now have at their registries, for the next `up`.
 * Rejects with ComposeError.
 */
export async function pullProjectImages(handle: ProjectHandle, names: readonly string[]): Promise<void> {
  const context = releaseContextOf(handle);
  const images = await ImagePins.read(context);
  const pulls = Array.from(new Set(names), async (name) => {
    const outcome = await images.pull(context, name, { policy: "Always" });
    if (outcome.type !== "pulled") return `${name}: ${outcome.message}`;
    handle.report(`image ${name}`, "Pulled");
    return [];
  });
  const failures = (await Promise.all(pulls)).flat();
  await images.save(context);
  if (failures.length > 0) throw new ComposeError(failures.join("\n"));
}

/**
 * Has a node pull and inspect each image that is new to its service, so that neither a mistyped tag nor the download
 * causes downtime. Returns the digests and what the nodes read from the images, for `retarget`.
 *
 * @throws ComposeError if an image cannot be pulled
 */
export async function pinProjectImages(
  handle: ProjectHandle,
  conversion: ConvertedProject,
  services: readonly string[],
): Promise<{ readonly images: ImagePins; readonly imageInfo: ReadonlyMap<string, ImageInfo> }> {
  const { project } = conversion;
  const context = releaseContextOf(handle);
  const images = conversion.images ?? (await readProjectPins(handle, project));
  const uses = services.flatMap((name) => {
    const service = project.services[name]!;
    const { workload } = conversion.services.get(name)!;
    const mounted = (service.volumes ?? []).flatMap(({ type, source }) => (type === "image" ? source! : []));
    return [serviceImageOf({ project, name, service }), ...mounted].map((image, index) => ({
      name,
      workload,
      image,
      isMounted: index > 0,
    }));
  });
  const unknown = uses.filter(({ workload, image, isMounted }) => {
    const reference = images.resolve(image);
    return !isDigestReference(reference) || (!isMounted && imageInfoOf(workload)?.image !== reference);
  });
  const selection = { namespace: handle.namespace, labelSelector: projectSelector(handle.project) };
  const [pods] =
    unknown.length > 0
      ? await Promise.all([handle.client.list(resourceReferences.pods, selection), deletePullPods(context)])
      : [];
  const imageInfo = new Map<string, ImageInfo>();
  const deletions: Promise<unknown>[] = [];
  const pulls = Array.from(
    Map.groupBy(unknown, ({ image }) => image),
    async ([image, users]) => {
      const podSpec = serviceTemplateOf(users[0].workload).spec;
      const preferredNode = servicePodsOf({ pods: pods!.items }, users[0].name).find(({ status }) =>
        isConditionTrue(status?.conditions, "Ready"),
      )?.spec.nodeName;
      const outcome = await images.pull(context, image, { podSpec, preferredNode, deletions });
      if (outcome.type === "failed") return `${users.map(({ name }) => name).join(", ")}: ${image}: ${outcome.message}`;
      const found = outcome.type === "pulled" ? parseImageInfo(outcome.description) : undefined;
      for (const { name, isMounted } of users)
        if (found && !isMounted) imageInfo.set(name, { ...found, image: images.resolve(image) });
      return [];
    },
  );
  const failures = (await Promise.all(pulls)).flat();
  const names = uses.map(({ image }) => image);
  await Promise.all([...deletions, failures.length === 0 && images.save(context, names)]);
  if (failures.length > 0) throw new ComposeError([...failures, "No service was changed."].join("\n"));
  return { images, imageInfo };
}

/** Returns an image's name as in the Compose file, without its digest or the prefix of the project's builds. */
export function displayImageOf(reference: string): string {
  const [name] = reference.split("@") as [string];
  return /^kubun\.local\/ns\/[^/]+\/compose-[^/]+\/(.*?)(?::latest)?$/.exec(name)?.[1] ?? name;
}
