/** Declares an application to the release engine. The caller of a function that writes holds the deployment lock. */
import {
  type Application,
  applicationManifestsOf,
  managedByDeployLabel,
  releaseOfLabel,
} from "#api/application/index.ts";
import { resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { fnv1a32, isDigestReference, type KubeObject, podTemplateOf } from "#api/index.ts";
import {
  type AcceptedRisks,
  type ApplicationState,
  contentHashOf,
  type Declaration,
  deleteHistory,
  deleteObject,
  findObject,
  ImagePins,
  isClaim,
  isConfig,
  isWorkload,
  listApplicationObjects,
  type ManagedApplication,
  mergePatch,
  pinImage,
  pinsNameOf,
  planRelease,
  readApplicationState,
  ReleaseError,
  type ReleaseSource,
  resourceOf,
  type Rollout,
  settingsNameOf,
} from "#features/releases/api/index.ts";
import { type DeployHandle, waitForDeployment } from "./wait.ts";

const { configMaps, deployments, secrets } = resourceReferences;

/** @param timeoutMs how long a rollback waits for its pods */
export function deployApplicationOf(handle: DeployHandle, timeoutMs?: number): ManagedApplication {
  const { name } = handle;
  const application: ManagedApplication = {
    ...handle,
    application: `deploy-${name.length <= 56 ? name : `${name.slice(0, 48)}-${fnv1a32(name).toString(36)}`}`,
    labels: { app: name, [managedByDeployLabel.label]: managedByDeployLabel.value },
    title: name,
    commands: { history: `agent deploy ${name} --history`, rollback: `agent deploy ${name} --rollback` },
    describeConflict: (foreign) =>
      `${subjectOf(foreign)} exists, and was not created by "agent deploy"; choose another name`,
    removeWorkload: (workload) => deleteObject(handle, workload),
    isTask: () => false,
    async restore(rollout) {
      await writeDeployment(application, rollout, name);
      await waitForDeployment(handle, timeoutMs);
    },
  };
  return application;
}

/** Names an object as kubectl does. */
export const subjectOf = (object: KubeObject): string =>
  `${[object.kind!.toLowerCase(), resourceOf(object).group].filter(Boolean).join(".")}/${object.metadata.name}`;

/** Pure. Claims are never stale, because they hold data. */
export function declareApplication(
  { present, settings }: ApplicationState,
  application: Application,
  imageIds?: string,
): Declaration {
  const applied = applicationManifestsOf(application, {
    imageIds,
    hashOf: (data) => contentHashOf(settings.key, data),
  });
  return { applied, stale: present.filter((each) => !isClaim(each) && !findObject(applied, each)) };
}

/** Pins the image, and checks the objects. With `dryRun`, it writes nothing, and needs no lock. */
export async function planDeploy(
  handle: DeployHandle,
  settingsOf: (state: ApplicationState) => Application,
  {
    dryRun = false,
    pull = false,
    waits = true,
    source,
  }: { dryRun?: boolean; pull?: boolean; waits?: boolean; source?: ReleaseSource } = {},
) {
  const managed = deployApplicationOf(handle);
  // The garbage collector may not have caught up with an earlier application of this name.
  if (!dryRun && !(await listApplicationObjects(managed)).some(isWorkload)) await deleteHistory(managed);
  const state = await readApplicationState(managed);
  const application = settingsOf(state);
  const podSpec = applicationManifestsOf(application).map(podTemplateOf).find(Boolean)!.spec;
  const image = await pinImage(managed, application.image, { podSpec, dryRun, policy: pull ? "Always" : undefined });
  const imageIds = isDigestReference(image) ? undefined : (await ImagePins.read(managed)).unpinnedIdsOf(image);
  const declaration = { ...declareApplication(state, { ...application, image }, imageIds), ...source, waits };
  const plan = await planRelease(managed, state, declaration);
  return {
    ...plan,
    application,
    objects: [...declaration.applied, ...declaration.stale].filter((each) => !isConfig(each)),
    /** The release has succeeded if `wait` resolves. */
    apply: (accepted: AcceptedRisks, wait: () => Promise<void>) =>
      plan.apply(accepted, async (rollout) => {
        await writeDeployment(managed, rollout, handle.name);
        await wait();
      }),
  };
}

async function writeDeployment(application: ManagedApplication, rollout: Rollout, name: string): Promise<void> {
  for (const workload of rollout.workloads) await rollout.write(workload);
  await adoptRecords(application, name);
}

/** Makes the Deployment the owner of the records and variables, so that they go away however it is deleted. */
async function adoptRecords(application: ManagedApplication, name: string): Promise<void> {
  const { client, namespace } = application;
  const [deployment, records, objects] = await Promise.all([
    client.get(deployments, { namespace, name }),
    client.list(configMaps, { namespace, labelSelector: `${releaseOfLabel}=${application.application}` }),
    listApplicationObjects(application),
  ]);
  const orphans = [...records.items, ...objects.filter(isConfig)].filter(({ metadata }) => !metadata.ownerReferences);
  const others = [
    { kind: configMaps.kind, metadata: pinsNameOf(application) },
    { kind: secrets.kind, metadata: settingsNameOf(application) },
  ];
  const ownerReferences = [{ apiVersion: "apps/v1", kind: "Deployment", name, uid: deployment.metadata.uid }];
  for (const each of [...orphans, ...others])
    await undefinedIfNotFound(mergePatch(application, each, { metadata: { ownerReferences } }));
}

/** Deploys an application unless it exists, and waits until it is ready. */
export async function createApplication(
  handle: DeployHandle,
  application: Application,
  onApplied: () => void,
): Promise<void> {
  const plan = await planDeploy(handle, ({ present }) => {
    if (present.some(isWorkload))
      throw new ReleaseError(`the application "${handle.name}" already exists; choose another name`);
    return application;
  });
  await plan.apply([], () => {
    onApplied();
    return waitForDeployment(handle);
  });
}

/** Keeps the volumes. The Deployment is deleted last, so that the application keeps its page if a step fails. */
export async function removeApplication(handle: DeployHandle): Promise<void> {
  const application = deployApplicationOf(handle);
  const objects = (await readApplicationState(application)).present.filter((each) => !isClaim(each) && !isConfig(each));
  const { workloads = [], others = [] } = Object.groupBy(objects, (each) =>
    isWorkload(each) ? "workloads" : "others",
  );
  for (const object of [...others, ...workloads]) await deleteObject(handle, object);
  await deleteHistory(application);
}
