/** Deploys and removes an application. The caller of a function that writes holds the deployment lock. */
import { type Application, applicationManifestsOf, releaseOfLabel } from "#api/application/index.ts";
import { resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { fnv1a32, isDigestReference, podTemplateOf } from "#api/index.ts";
import {
  deleteImagePins,
  deleteReleases,
  ImagePins,
  listReleases,
  pinImage,
  pinsNameOf,
  recordRelease,
  type Release,
  type ReleaseContext,
  ReleaseError,
  type ReleaseSource,
} from "#features/releases/api/index.ts";
import { mergeFlags } from "./merge.ts";
import { deleteApplicationObject, type DeployHandle, listApplicationObjects, planObjects } from "./objects.ts";
import { waitForDeployment } from "./wait.ts";

const { configMaps, deployments } = resourceReferences;

export function deployReleaseContextOf(handle: DeployHandle): ReleaseContext {
  const { name } = handle;
  return {
    ...handle,
    application: `deploy-${name.length <= 56 ? name : `${name.slice(0, 48)}-${fnv1a32(name).toString(36)}`}`,
  };
}

/** Pins the image, and checks the objects. With `dryRun`, it writes nothing, and needs no lock. */
export async function planDeploy(
  handle: DeployHandle,
  application: Application,
  { dryRun = false, pull = false, waits = true } = {},
) {
  const context = deployReleaseContextOf(handle);
  const unpinned = await planObjects(handle, applicationManifestsOf(application), mergeFlags);
  // The garbage collector may not have caught up with an earlier application of this name.
  if (!dryRun && !unpinned.live.some(podTemplateOf)) await deleteRecords(context);
  const podSpec = unpinned.manifests.map(podTemplateOf).find(Boolean)!.spec;
  const image = await pinImage(context, application.image, { podSpec, dryRun, policy: pull ? "Always" : undefined });
  const imageIds = isDigestReference(image) ? undefined : (await ImagePins.read(context)).unpinnedIdsOf(image);
  const plan = await planObjects(handle, applicationManifestsOf({ ...application, image }, imageIds), mergeFlags);
  return {
    ...plan,
    apply: (wait: () => Promise<void>, source?: ReleaseSource) =>
      applyRelease(handle, { ...plan, ...source, waits }, wait),
  };
}

/** Writes the objects, and records them as a release, which has succeeded if `wait` resolves. */
export function applyRelease(
  handle: DeployHandle,
  plan: Awaited<ReturnType<typeof planObjects>> &
    ReleaseSource &
    Pick<Release, "rollbackTo"> & { readonly waits?: boolean },
  wait: () => Promise<void>,
): Promise<Release | undefined> {
  return recordRelease(deployReleaseContextOf(handle), plan, async (changeCause) => {
    await plan.write(changeCause);
    await adoptRecords(handle);
    await wait();
  });
}

/** Makes the Deployment the owner of the records, so that they go away however the application is deleted. */
async function adoptRecords(handle: DeployHandle): Promise<void> {
  const { client, namespace, name } = handle;
  const context = deployReleaseContextOf(handle);
  const { uid } = (await client.get(deployments, { namespace, name })).metadata;
  const { items } = await client.list(configMaps, {
    namespace,
    labelSelector: `${releaseOfLabel}=${context.application}`,
  });
  const orphans = items.flatMap(({ metadata }) => (metadata.ownerReferences ? [] : { namespace, name: metadata.name }));
  const patch = { metadata: { ownerReferences: [{ apiVersion: "apps/v1", kind: "Deployment", name, uid }] } };
  for (const record of [...orphans, pinsNameOf(context)])
    await undefinedIfNotFound(client.patch(configMaps, record, patch, { type: "merge" }));
}

async function deleteRecords(context: ReleaseContext): Promise<void> {
  await deleteReleases(context, await listReleases(context));
  await deleteImagePins(context);
}

/** Deploys an application unless it exists, and waits until it is ready. */
export async function createApplication(
  handle: DeployHandle,
  application: Application,
  onApplied: () => void,
): Promise<void> {
  if ((await listApplicationObjects(handle)).some(podTemplateOf))
    throw new ReleaseError(`the application "${handle.name}" already exists; choose another name`);
  const plan = await planDeploy(handle, application);
  await plan.apply(() => {
    onApplied();
    return waitForDeployment(handle);
  });
}

/** Keeps the volumes. */
export async function removeApplication(handle: DeployHandle): Promise<void> {
  for (const object of await listApplicationObjects(handle)) await deleteApplicationObject(handle, object);
  await deleteRecords(deployReleaseContextOf(handle));
}
