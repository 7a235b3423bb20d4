/** Reads, previews and writes the objects of one application. */
import { changeCauseAnnotation, managedByDeployLabel } from "#api/application/index.ts";
import { type ResourceReference, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { isReason, type KubeObject, localVolumeAnnotations } from "#api/index.ts";
import {
  diffManifests,
  kindNameKey,
  type ReleaseContext,
  ReleaseError,
  releaseManifestsOf,
} from "#features/releases/api/index.ts";
import type { Merge } from "./merge.ts";

export interface DeployHandle extends Omit<ReleaseContext, "application"> {
  readonly name: string;
  /** Receives each object, such as `service/shop`, and what happened to it. */
  readonly report: (subject: string, text: string) => void;
}

const { ingresses, services, deployments, persistentVolumeClaims } = resourceReferences;

/** In the order of deletion. The Deployment is last, so that the application keeps its page if a step fails. */
const releasedResources: readonly ResourceReference<KubeObject>[] = [ingresses, services, deployments];

const resourceOf = ({ kind }: KubeObject): ResourceReference<KubeObject> =>
  releasedResources.find((each) => each.kind === kind) ?? persistentVolumeClaims;

const subjectOf = (object: KubeObject): string =>
  `${[object.kind!.toLowerCase(), resourceOf(object).group].filter(Boolean).join(".")}/${object.metadata.name}`;

const isManaged = ({ metadata }: KubeObject): boolean =>
  metadata.labels?.[managedByDeployLabel.label] === managedByDeployLabel.value;

/** Reports whether the object can be in a release of the application. */
export const isReleasedObject = ({ name }: DeployHandle, object: KubeObject): boolean =>
  releasedResources.includes(resourceOf(object)) && object.metadata.name === name && isManaged(object);

/** Omits claims. */
export async function listApplicationObjects({
  client,
  namespace,
  name,
}: DeployHandle): Promise<readonly KubeObject[]> {
  const found = await Promise.all(
    releasedResources.map((each) => undefinedIfNotFound(client.get(each, { namespace, name }))),
  );
  return found.filter((each) => each !== undefined).filter(isManaged);
}

export async function deleteApplicationObject(
  { client, namespace, name }: DeployHandle,
  object: KubeObject,
): Promise<void> {
  const options = { preconditions: { uid: object.metadata.uid }, propagationPolicy: "Background" } as const;
  await undefinedIfNotFound(client.delete(resourceOf(object), { namespace, name }, options));
}

/** Checks the manifests with a server-side dry run, so that nothing is changed unless all of them are accepted. */
export async function planObjects(handle: DeployHandle, wanted: readonly KubeObject[], merge: Merge) {
  const present = await listApplicationObjects(handle);
  const previews = await Promise.all(wanted.map((each) => writeObject(handle, each, { merge, dryRun: true })));
  const live = releaseManifestsOf(present);
  const manifests = releaseManifestsOf(previews.map(({ object }) => object));
  const changes = diffManifests(live, manifests);
  // An earlier release may have published a port that is now private. Claims are kept, because they hold data.
  const stale = present.filter((each) => !wanted.map(kindNameKey).includes(kindNameKey(each)));
  const isNewRevision = changes.some(
    ({ kind, action, restarts }) => restarts || (kind === "Deployment" && action === "create"),
  );
  return {
    live,
    manifests,
    changes,
    reportDryRun(): void {
      for (const { object, outcome } of previews) handle.report(subjectOf(object), outcome);
      for (const object of stale) handle.report(subjectOf(object), "deleted");
    },
    async write(changeCause: string | undefined): Promise<void> {
      for (const manifest of wanted) {
        const cause = isNewRevision && manifest.kind === "Deployment" ? changeCause : undefined;
        handle.report(subjectOf(manifest), (await writeObject(handle, manifest, { merge, cause })).outcome);
      }
      for (const object of stale) {
        await deleteApplicationObject(handle, object);
        handle.report(subjectOf(object), "deleted");
      }
    },
  };
}

const attemptsMax = 10;

async function writeObject(
  { client, namespace }: DeployHandle,
  manifest: KubeObject,
  {
    merge,
    dryRun = false,
    cause,
  }: { readonly merge: Merge; readonly dryRun?: boolean; readonly cause?: string | undefined },
) {
  const resource = resourceOf(manifest);
  const options = { dryRun, fieldManager: "agent-deploy", fieldValidation: "Strict" } as const;
  for (let attempt = 1; ; attempt++) {
    const live = await undefinedIfNotFound(client.get(resource, { namespace, name: manifest.metadata.name! }));
    const isAdoptable = live?.metadata.annotations?.[localVolumeAnnotations.imported] && !live.metadata.labels;
    if (live && !isManaged(live) && !isAdoptable)
      throw new ReleaseError(
        `${subjectOf(manifest)} exists, and was not created by "agent deploy"; choose another name`,
      );
    const merged = live ? merge(live, manifest) : manifest;
    const annotations = { ...merged.metadata.annotations, ...(cause && { [changeCauseAnnotation]: cause }) };
    const next = { ...merged, metadata: { ...merged.metadata, namespace, annotations } };
    if (!live) return { object: await client.create(resource, next, options), outcome: "created" };
    try {
      const object = await client.update(resource, next, options);
      return { object, outcome: diffManifests([live], [object]).length > 0 ? "configured" : "unchanged" };
    } catch (error) {
      // A controller has updated the status.
      if (!isReason(error, "Conflict") || attempt === attemptsMax) throw error;
    }
  }
}
