/** Resolves a project's image names to an image loaded into the cluster, or to the digest from the last pull. */
import { imageIdAnnotation } from "#api/application/index.ts";
import { undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import {
  type ClusterImage,
  clusterImages,
  containerOptionsPrefix,
  imageInspectedReason,
  internalAddressOf,
  isReason,
} from "#api/index.ts";
import type { Container, Pod, PodSpec } from "#api/types/core.v1.ts";
import { type ImageInfo, imageInfoOf, parseImageInfo } from "../convert/anonymous-volumes.ts";
import {
  omitEmptyFields,
  localPortsAnnotation,
  sharedDirectoriesAnnotation,
  type TargetCluster,
} from "../convert/context.ts";
import type { Workload } from "../convert/workload.ts";
import { composeLabels, toDnsLabel, projectLabel, projectSelector, composeServiceOf, shortHash } from "../names.ts";
import { ComposeError } from "../diagnostics.ts";
import { deleteObject } from "./objects.ts";
import {
  emptyIfDenied,
  isOneOff,
  ProjectObserver,
  servicePodsOf,
  type ProjectHandle,
  type ProjectSnapshot,
  podContainerState,
  takeProjectSnapshot,
} from "./observer.ts";
import type { ComposeOperation } from "./workloads.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";
import { withRemovedWorkloads } from "./releases.ts";

/** Returns the fully qualified image name, or undefined if the name is invalid. */
export type ImageNameResolver = (image: string) => string | undefined;

export interface ClusterInventory extends Required<
  Pick<TargetCluster, "namespace" | "nodes" | "resolveImage" | "deployed">
> {
  readonly isLoaded: (image: string) => boolean;
}

/** If the user may not list nodes or cluster images, those lists are treated as empty. */
export async function readClusterInventory(
  handle: ProjectHandle,
  fullName: ImageNameResolver,
): Promise<ClusterInventory> {
  const { client, namespace } = handle;
  const { deployments, jobs, cronJobs, daemonSets, persistentVolumeClaims } = resourceReferences;
  const selection = { namespace, labelSelector: projectSelector(handle.project) };
  const [nodes, loaded, pinned, claims, ...workloads] = await Promise.all([
    client.list(resourceReferences.nodes).catch(emptyIfDenied),
    client.list(clusterImages).catch(emptyIfDenied),
    readPins(handle),
    client.list(persistentVolumeClaims, selection),
    client.list(deployments, selection),
    client.list(jobs, selection),
    client.list(cronJobs, selection),
    client.list(daemonSets, selection),
  ]);
  const idOf = (image: string) =>
    (loaded.items as readonly ClusterImage[])
      .filter(({ spec }) => spec.reference === fullName(image))
      .map(({ spec }) => spec.id)
      .join() || undefined;
  return {
    namespace,
    nodes: nodes.items.map((node) => ({
      name: node.metadata.name!,
      address: internalAddressOf(node),
      bootId: node.status?.nodeInfo?.bootID,
      sharedDirectories: node.metadata.annotations?.[sharedDirectoriesAnnotation]?.split("\n") ?? [],
      localPorts: node.metadata.annotations?.[localPortsAnnotation]?.split(",").map(Number),
    })),
    deployed: await withRemovedWorkloads(handle, {
      claims: claims.items,
      workloads: workloads.flatMap(({ items }): readonly Workload[] => items),
    }),
    resolveImage: (image) =>
      idOf(image) || !pinned.has(image) ? { image, id: idOf(image) } : { image: `${image}@${pinned.get(image)}` },
    isLoaded: (image) => idOf(image) !== undefined,
  };
}

const pinsName = ({ project, namespace }: ProjectHandle) => ({ namespace, name: `${toDnsLabel(project)}-images` });

async function readPins(handle: ProjectHandle): Promise<Map<string, string>> {
  const found = await undefinedIfNotFound(handle.client.get(resourceReferences.configMaps, pinsName(handle)));
  return new Map(Object.entries(JSON.parse(found?.data?.["digests"] ?? "{}") as Record<string, string>));
}

/**
 * Resolves the image names at their registries, and pins the digests that differ from what is running. The next `up`
 * then replaces only those pods, with the same image on every node. Rejects with ComposeError.
 */
export async function pullProjectImages(handle: ProjectHandle, images: readonly string[]): Promise<void> {
  const { client, project } = handle;
  const observer = new ProjectObserver(handle);
  const [pins, { pods }] = await Promise.all([readPins(handle), takeProjectSnapshot(handle)]);
  const pullOne = async (image: string): Promise<readonly string[]> => {
    const outcome = await pullOnNode(handle, observer, { container: { image, imagePullPolicy: "Always" } });
    if ("reason" in outcome) return [`${image}: ${outcome.reason}`];
    if ("failure" in outcome) return [outcome.failure];
    const running = pods.filter(({ spec }) => spec?.containers[0]?.image === image).map(digestOf);
    const isInUse = running.length > 0 && running.every((digest) => digest === outcome.digest);
    if (outcome.digest && !image.includes("@") && (pins.has(image) || !isInUse)) pins.set(image, outcome.digest);
    handle.report(`image ${image}`, "Pulled");
    return [];
  };
  const failures = (await Promise.all([...new Set(images)].map(pullOne))).flat();
  const metadata = { ...pinsName(handle), labels: { [composeLabels.project]: projectLabel(project) } };
  const object = {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata,
    data: { digests: JSON.stringify(Object.fromEntries(pins)) },
  };
  await client.patch(resourceReferences.configMaps, pinsName(handle), object, {
    type: "apply",
    force: true,
    fieldManager: "agent-compose",
  });
  if (failures.length > 0) throw new ComposeError(failures.join("\n"));
}

/**
 * Has a node pull and inspect each image that is new to its service, so that neither a mistyped tag nor the download
 * causes downtime. Returns the facts by service. A service is omitted if no pod could be started for the inspection.
 *
 * @throws ComposeError if an image cannot be pulled
 */
export async function inspectImages(
  { handle, observer, before }: ComposeOperation,
  workloads: readonly Workload[],
  { rechecks = false } = {},
): Promise<ReadonlyMap<string, ImageInfo>> {
  const imageOf = (workload: Workload) => ({
    image: serviceTemplateOf(workload).spec!.containers[0]!.image!,
    id: serviceTemplateOf(workload).metadata!.annotations?.[imageIdAnnotation],
  });
  const keyOf = ({ image, id }: Partial<ImageInfo> = {}) => `${image} ${id}`;
  const unknown = workloads.filter((each) => rechecks || keyOf(imageInfoOf(each)) !== keyOf(imageOf(each)));
  const imageInfo = new Map<string, ImageInfo>();
  // An interrupted command leaves its pods behind.
  const leftovers = before.pods.filter((pod) => isPull(pod) && pullOutcomeOf(before, pod) !== undefined);
  await Promise.all(leftovers.map((pod) => deleteObject(handle, pod)));
  const inspect = async (users: readonly Workload[]): Promise<readonly string[]> => {
    const services = users.map((each) => composeServiceOf(each)!);
    const { containers, affinity, nodeSelector } = serviceTemplateOf(users[0]!).spec!;
    const { image, imagePullPolicy, resources } = containers[0]!;
    // Prefer the node that will need the image.
    const matchFields = servicePodsOf(before, services[0]!)
      .flatMap(({ spec }) => spec!.nodeName ?? [])
      .slice(0, 1)
      .map((node) => ({ key: "metadata.name", operator: "In" as const, values: [node] }));
    const preferred = matchFields.length === 0 ? [] : [{ weight: 100, preference: { matchFields } }];
    const nodeAffinity =
      affinity?.nodeAffinity ?? omitEmptyFields({ preferredDuringSchedulingIgnoredDuringExecution: preferred });
    const outcome = await pullOnNode(handle, observer, {
      // A ResourceQuota may require limits. The pod reserves nothing.
      container: {
        image,
        imagePullPolicy,
        resources: { limits: resources?.limits, requests: { cpu: "0", memory: "0" } },
      },
      placement: omitEmptyFields({ affinity: omitEmptyFields({ nodeAffinity }), nodeSelector }),
      inspects: true,
    }).catch((error: unknown) => {
      if (!isReason(error, "Forbidden", "Invalid")) throw error;
      return { reason: error.message };
    });
    if ("failure" in outcome) return [`${services.join(", ")}: ${outcome.failure}`];
    const found = "description" in outcome ? parseImageInfo(outcome.description) : undefined;
    for (const name of found ? services : []) imageInfo.set(name, { ...found!, ...imageOf(users[0]!) });
    return [];
  };
  const failures = await Promise.all(
    Array.from(Map.groupBy(unknown, (each) => keyOf(imageOf(each))).values(), inspect),
  );
  if (failures.flat().length > 0) throw new ComposeError([...failures.flat(), "No service was changed."].join("\n"));
  return imageInfo;
}

const digestOf = ({ status }: Pod): string | undefined => status?.containerStatuses?.[0]?.imageID?.split("@")[1];

interface PullRequest {
  readonly container: Pick<Container, "image" | "imagePullPolicy" | "resources">;
  readonly placement?: Pick<PodSpec, "affinity" | "nodeSelector">;
  readonly inspects?: boolean;
}

type PullOutcome =
  | { readonly digest: string | undefined; readonly description: string | undefined }
  /** The image cannot be pulled. */
  | { readonly failure: string }
  /** The pod cannot run, for a reason other than its image. */
  | { readonly reason: string };

/**
 * The API has no pull operation, so this creates a pod with the image. The pod's command does not exist, so nothing in
 * the image runs.
 */
async function pullOnNode(
  handle: ProjectHandle,
  observer: ProjectObserver,
  { container, placement, inspects = false }: PullRequest,
): Promise<PullOutcome> {
  const { client, project, namespace } = handle;
  const securityContext = {
    runAsUser: 65_534,
    runAsNonRoot: true,
    allowPrivilegeEscalation: false,
    capabilities: { drop: ["ALL"] },
  };
  const labels = { [composeLabels.project]: projectLabel(project), [composeLabels.oneOff]: "pull" };
  const annotations: Record<string, string> = inspects
    ? { [`${containerOptionsPrefix}pull`]: JSON.stringify({ inspectImage: true }) }
    : {};
  const pod = await client.create(resourceReferences.pods, {
    metadata: { namespace, generateName: `pull-${shortHash(container.image)}-`, labels, annotations },
    spec: {
      ...placement,
      restartPolicy: "Never",
      // The pod has nothing to shut down, so it can disappear as soon as it is deleted.
      terminationGracePeriodSeconds: 0,
      automountServiceAccountToken: false,
      securityContext: { seccompProfile: { type: "RuntimeDefault" } },
      containers: [{ ...container, name: "pull", command: ["/dev/null/pull"], securityContext }],
    },
  });
  try {
    return await observer.until((snapshot) => {
      const now = snapshot.pods.find(({ metadata }) => metadata.uid === pod.metadata.uid);
      return now ? pullOutcomeOf(snapshot, now) : { reason: "its pod was deleted" };
    });
  } finally {
    await deleteObject(handle, { ...pod, kind: "Pod" });
  }
}

const isPull = (pod: Pod): boolean => isOneOff(pod) && composeServiceOf(pod) === undefined;

/** Returns undefined while the pull is in progress. */
function pullOutcomeOf(snapshot: ProjectSnapshot, pod: Pod): PullOutcome | undefined {
  const { imageID, state: { waiting } = {} } = pod.status?.containerStatuses?.[0] ?? {};
  if (imageID || waiting?.reason === imageInspectedReason)
    return { digest: digestOf(pod), description: waiting?.message };
  if (waiting?.message && /Image/.test(waiting.reason ?? ""))
    return { failure: `${pod.spec!.containers[0]!.image}: ${waiting.message}` };
  const state = podContainerState(snapshot, pod);
  const unscheduled = pod.status?.conditions?.find(({ reason }) => reason === "Unschedulable");
  const reason = "detail" in state ? state.detail : unscheduled?.message;
  return reason === undefined ? undefined : { reason };
}
