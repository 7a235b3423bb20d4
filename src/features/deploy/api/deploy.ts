/** Declares an application to the release engine. */
import { type Application, applicationManifestsOf, managedByDeployLabel } from "#api/application/index.ts";
import { fnv1a32, isDigestReference, type KubeObject, podTemplateOf } from "#api/index.ts";
import {
  type ApplicationState,
  authorsOf,
  cancelReleases,
  contentHashOf,
  type Declaration,
  declaredObjectsOf,
  deleteHistory,
  deleteObject,
  type DeploymentPlan,
  findAuthorRisks,
  findObject,
  ImagePins,
  isClaim,
  isConfig,
  isWorkload,
  type ManagedApplication,
  pinImage,
  readApplicationState,
  type ReleaseContext,
  ReleaseError,
  type ReleaseSource,
  resourceOf,
  type SubmitOptions,
  submitRelease,
} from "#features/releases/api/index.ts";
import { applyChange, inheritedSettingsOf, type SettingsChange } from "./change.ts";
import { deployedApplicationOf } from "./settings.ts";

export interface DeployHandle
  extends Omit<ReleaseContext, "application">, Pick<ManagedApplication, "name" | "report"> {}

/** The source of an order. The leader applies `change` to the settings that it finds. */
export interface DeploySource extends ReleaseSource {
  readonly change: SettingsChange;
  /** What the image's name stood for when the order was made. */
  readonly pinned?: { readonly name: string; readonly reference: string };
  readonly mustBeNew?: boolean;
}

export function deployApplicationOf(handle: DeployHandle): ManagedApplication {
  const { name } = handle;
  return {
    ...handle,
    tool: "deploy",
    application: `deploy-${name.length <= 56 ? name : `${name.slice(0, 48)}-${fnv1a32(name).toString(36)}`}`,
    labels: { app: name, [managedByDeployLabel.label]: managedByDeployLabel.value },
    title: name,
    historyCommand: `agent deploy ${name} --history`,
    describeConflict: (foreign) =>
      `${subjectOf(foreign)} exists, and was not created by "agent deploy"; choose another name`,
    isTask: () => false,
  };
}

/** Names an object as kubectl does. */
const subjectOf = (object: KubeObject): string =>
  `${[object.kind!.toLowerCase(), resourceOf(object).group].filter(Boolean).join(".")}/${object.metadata.name}`;

/** Changes nothing. Claims are never stale, because they hold data. */
export async function declareApplication(
  managed: ManagedApplication,
  state: ApplicationState,
  { change, pinned, mustBeNew, ...source }: DeploySource,
): Promise<Declaration> {
  const { present, settings } = state;
  if (mustBeNew && present.some(isWorkload))
    throw new ReleaseError(`the application "${managed.name}" already exists; choose another name`);
  const deployed = deployedApplicationOf(state);
  const application = applyChange(managed.name, change, deployed);
  const authors = [
    ...new Set(
      declaredObjectsOf(state).flatMap(({ manifest, release }) =>
        isConfig(manifest) ? [] : authorsOf(state, release),
      ),
    ),
  ];
  const inherited = deployed ? inheritedSettingsOf(change, application, deployed) : [];
  const [pins, risks] = await Promise.all([
    ImagePins.read(managed),
    findAuthorRisks(managed, () => inherited.map((item) => [item, authors])),
  ]);
  const image = pinned?.name === application.image ? pinned.reference : pins.resolve(application.image);
  const applied = applicationManifestsOf(
    { ...application, image },
    { imageIds: pins.unpinnedIdsOf(image), hashOf: (data) => contentHashOf(settings.key, data) },
  );
  const stale = present.filter((each) => !isClaim(each) && !findObject(applied, each));
  const { commit, subject } = source;
  return {
    commit,
    subject,
    source: source.source,
    applied,
    stale,
    risks,
    authors: risks.length === 0 && inherited.length > 0 ? authors : [],
  };
}

/** Returns what happens to each object, in the words of `kubectl apply`. */
export function objectOutcomesOf({
  declaration: { applied, stale },
  changes,
}: DeploymentPlan): readonly (readonly [string, string])[] {
  const outcomes = { create: "created", update: "configured", delete: "deleted", none: "unchanged" };
  return [...applied, ...stale]
    .filter((each) => !isConfig(each))
    .map((object) => {
      const change = changes.find(({ kind, name }) => kind === object.kind && name === object.metadata.name);
      return [subjectOf(object), outcomes[change?.action ?? "none"]];
    });
}

/** Has a node pull the image, unless it has a digest. */
export async function withPinnedImage(
  managed: ManagedApplication,
  application: Application,
  source: DeploySource,
): Promise<DeploySource> {
  const { image: name } = application;
  const policy = source.change.pull ? "Always" : undefined;
  if (isDigestReference(name) && !policy) return source;
  const podSpec = applicationManifestsOf(application).map(podTemplateOf).find(Boolean)!.spec;
  return { ...source, pinned: { name, reference: await pinImage(managed, name, { podSpec, policy }) } };
}

/** Deploys an application unless it exists. */
export async function createApplication(
  handle: DeployHandle,
  application: Application,
  options: SubmitOptions,
): Promise<void> {
  const managed = deployApplicationOf(handle);
  const change = { ...application, env: [...application.env], internal: application.hosts.length === 0, unset: [] };
  const source = await withPinnedImage(managed, application, { change, mustBeNew: true });
  await submitRelease(managed, { action: "Deploy", source }, options);
}

/** Keeps the volumes. The Deployment is deleted last, so that the application keeps its page if a step fails. */
export async function removeApplication(handle: DeployHandle): Promise<void> {
  const application = deployApplicationOf(handle);
  await cancelReleases(application);
  const objects = (await readApplicationState(application)).present.filter((each) => !isClaim(each) && !isConfig(each));
  const { workloads = [], others = [] } = Object.groupBy(objects, (each) =>
    isWorkload(each) ? "workloads" : "others",
  );
  for (const object of [...others, ...workloads]) await deleteObject(handle, object);
  await deleteHistory(application);
}
