/** The client's side of `up`: it has nodes inspect the new images, and submits the project. */
import type { KubeObject } from "#api/index.ts";
import {
  findRisks,
  kindNameKey,
  planRelease,
  readApplicationState,
  type ApplicationState,
  type ReleaseChange,
  type Risk,
  submitRelease,
  type SubmitOptions,
} from "#features/releases/api/index.ts";
import type { ConvertedProject } from "../convert/convert.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";
import type { Workload } from "../convert/workload.ts";
import { composeServiceOf } from "../names.ts";
import { composeApplicationOf } from "./application.ts";
import { revisionOf } from "./conditions.ts";
import {
  declareProject,
  declaredProjectOf,
  type ProjectSource,
  type UpOptions,
  warnOfReplacedRelease,
} from "./declare.ts";
import { pinProjectImages } from "./images.ts";
import { type ProjectHandle, takeProjectSnapshot } from "./observer.ts";
import { restartsWithDependency } from "./restart.ts";
import { dependsOn, inDependencyOrder, isServiceDown, workloadsOf } from "./workloads.ts";

/** The namespace must exist. Returns the number of the new release, or undefined if nothing changed. */
export async function up(
  handle: ProjectHandle,
  given: ConvertedProject,
  options: UpOptions,
  {
    attachmentsOf,
    ...submission
  }: SubmitOptions & { readonly attachmentsOf?: (final: ConvertedProject) => readonly KubeObject[] },
): Promise<number | undefined> {
  const conversion = await inspectImages(handle, given, options);
  for (const warning of conversion.warnings) if (!given.warnings.includes(warning)) handle.warn(warning);
  const attachments = attachmentsOf?.(conversion);
  const source: ProjectSource = {
    ...declaredProjectOf(conversion),
    services: [...conversion.services],
    options: { ...options, attachments },
  };
  return submitRelease(composeApplicationOf(handle), { action: "Deploy", source }, submission);
}

/** Converts the project again with its images' digests and volumes, and with new anonymous volumes if they were requested. */
async function inspectImages(
  handle: ProjectHandle,
  given: ConvertedProject,
  options: UpOptions,
): Promise<ConvertedProject> {
  const { services, recreated = [], renewsVolumes } = options;
  const inspected = given.retarget(await pinProjectImages(handle, given, services));
  if (!renewsVolumes) return inspected;
  const before = await takeProjectSnapshot(handle, []);
  const hashOf = (workload?: Workload) => workload && revisionOf(serviceTemplateOf(workload));
  const isChanged = (name: string) =>
    hashOf(workloadsOf(before, [name])[0]) !== hashOf(inspected.services.get(name)!.workload);
  return inspected.retarget({ renewed: services.filter((name) => recreated.includes(name) || isChanged(name)) });
}

/** Returns what the user must confirm before `up`. It does not know the volumes of images that are still to be pulled. */
export async function findUpRisks(
  handle: ProjectHandle,
  state: ApplicationState,
  conversion: ConvertedProject,
  options: UpOptions,
): Promise<readonly Risk[]> {
  // The leader repeats the warnings.
  return findRisks(
    state,
    await declareProject({ ...handle, warn: () => undefined }, state, declaredProjectOf(conversion), options),
  );
}

export interface UpPreview {
  readonly changes: readonly ReleaseChange[];
  /** The services whose running containers would be replaced. */
  readonly restarts: readonly string[];
  /** The services that are new, stopped or exited. */
  readonly starts: readonly string[];
  /** What the user would have to confirm. */
  readonly risks: readonly Risk[];
  /** The manual edits that would be reverted. */
  readonly edits: readonly ReleaseChange[];
}

/** Returns what `up` would do. It writes nothing, so it does not know the digests and volumes of images to be pulled. */
export async function previewUp(
  handle: ProjectHandle,
  conversion: ConvertedProject,
  options: UpOptions,
): Promise<UpPreview> {
  const application = composeApplicationOf(handle);
  const [before, state] = await Promise.all([takeProjectSnapshot(handle), readApplicationState(application)]);
  const { changes, risks, edits } = await planRelease(
    application,
    state,
    await declareProject(handle, state, declaredProjectOf(conversion), options),
  );
  if (changes.length > 0) warnOfReplacedRelease(handle, state.history.at(-1)?.release, options.source);
  const running = before.workloads.filter((each) => !isServiceDown(before, each));
  const starts = options.services.filter((name) => !running.some((each) => composeServiceOf(each) === name));
  const restarts: string[] = [];
  await inDependencyOrder(running, dependsOn, async (workload, service) => {
    if (workload.kind === "CronJob") return;
    const isChanged = changes.some((each) => each.restarts && `${each.kind}/${each.name}` === kindNameKey(workload));
    if (isChanged || options.recreated?.includes(service) || restartsWithDependency(workload, [...starts, ...restarts]))
      restarts.push(service);
  });
  return { changes, restarts, starts, risks, edits };
}
