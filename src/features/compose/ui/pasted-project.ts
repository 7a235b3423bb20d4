/** Deploys a pasted Compose file in two steps, so that the user can review an update before anything changes. */
import { ensureNamespace } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { Risk } from "#features/releases/api/index.ts";
import {
  ComposeError,
  composeServiceOf,
  type ConvertedProject,
  convertProject,
  findUpRisks,
  loadPastedProject,
  orphansOf,
  pastedProjectNameOf,
  prepareNamespace,
  type ProjectHandle,
  readClusterInventory,
  loadWithStoredVariables,
  serviceImageOf,
  takeProjectSnapshot,
  toDnsLabel,
  up,
} from "../api/index.ts";
import { projectLabel } from "../api/names.ts";
import {
  projectFingerprintOf,
  readStoredFile,
  type ComposeSource,
  sourceBytesMax,
  type StoredComposeFile,
  storedFileSecretOf,
} from "./stored-file.ts";

export interface ProjectRef {
  readonly project: string;
  readonly namespace: string;
}

export interface OpenedProject {
  readonly stored: StoredComposeFile | undefined;
  /** The services were changed by other means since the stored file was deployed. */
  readonly hasDrifted: boolean;
}

export interface ComposeDeployPlan extends OpenedProject {
  /** `project` is the value of the project label. */
  readonly projectRef: ProjectRef;
  readonly isNew: boolean;
  /** The deployed services that the file does not define. */
  readonly orphans: readonly string[];
  /** By what happens to the orphans. Call `deploy` only after the user has confirmed these risks. */
  readonly risks: Readonly<Record<"warn" | "remove", readonly Risk[]>>;
  readonly warnings: readonly string[];
  /** Resolves when all services are healthy. The leader stores the file as part of the release. */
  deploy(options: { readonly removesOrphans: boolean }): Promise<void>;
}

export async function openProject(handle: ProjectHandle) {
  const [stored, { workloads }] = await Promise.all([readStoredFile(handle), takeProjectSnapshot(handle, [])]);
  const fingerprint = projectFingerprintOf(workloads);
  return { stored, workloads, fingerprint, hasDrifted: stored !== undefined && stored.fingerprint !== fingerprint };
}

/**
 * Changes nothing. `namespace` is given if the text began as that namespace's stored file, and defaults to the project
 * name.
 *
 * @throws ComposeError with one line for each error in the file
 */
export async function planDeployment(
  { namespace, ...pasted }: ComposeSource & { readonly name: string; readonly namespace?: string | undefined },
  handleOf: (projectRef: ProjectRef) => ProjectHandle,
): Promise<ComposeDeployPlan> {
  if (new TextEncoder().encode(pasted.file + pasted.variables).length > sourceBytesMax)
    throw new ComposeError(
      `a pasted file may have at most ${sourceBytesMax / 1000} kB; run "agent compose up" instead`,
    );
  const projectName = pastedProjectNameOf(pasted);
  const projectRef = { project: projectName, namespace: namespace ?? toDnsLabel(projectName) };
  const reading = handleOf(projectRef);
  const { files, ...loaded } = await loadWithStoredVariables(reading, (stored) => loadPastedProject(pasted, stored));
  const { project, withAllProfiles } = loaded;
  const [survey, opened] = await Promise.all([readClusterInventory(reading, withAllProfiles), openProject(reading)]);
  const conversion = convertProject(loaded, files, survey);
  for (const [name, service] of Object.entries(project.services)) {
    if (service.build && !survey.images.isLoaded(serviceImageOf({ project, name, service })))
      throw new ComposeError(`the image for ${name} must be built first; run "agent compose build"`);
  }

  const services = Object.keys(project.services);
  const risksOf = (orphans: "warn" | "remove") => findUpRisks(reading, survey.state, conversion, { services, orphans });
  const risks = { warn: await risksOf("warn"), remove: await risksOf("remove") };
  const deploy: ComposeDeployPlan["deploy"] = async ({ removesOrphans }) => {
    const handle = handleOf(projectRef);
    await ensureNamespace(handle);
    if ((await readStoredFile(handle))?.resourceVersion !== opened.stored?.resourceVersion)
      throw new ComposeError("the stored file has changed since the review; review your changes again");
    const orphans = removesOrphans ? "remove" : "warn";
    await prepareNamespace(handle, conversion, { isLocal: namespace === undefined, services });
    // Another deployment may have run since the review.
    const current = conversion.retarget(await readClusterInventory(handle, withAllProfiles));
    const attachmentsOf = ({ services: converted }: ConvertedProject): readonly KubeObject[] => {
      const declared = Array.from(converted.values(), ({ workload }) => workload);
      const left = opened.workloads.filter((each) => !converted.has(composeServiceOf(each)!));
      const kept = removesOrphans ? left.filter((each) => orphansOf(conversion, [each]).length === 0) : left;
      return [
        storedFileSecretOf(
          handle,
          { ...pasted, fingerprint: projectFingerprintOf([...declared, ...kept]) },
          opened.stored,
        ),
      ];
    };
    await up(handle, current, { services, orphans }, { accepted: risks[orphans], attachmentsOf });
  };
  return {
    ...opened,
    projectRef: { ...projectRef, project: projectLabel(project.name) },
    isNew: opened.workloads.length === 0,
    orphans: orphansOf(conversion, opened.workloads),
    risks,
    warnings: conversion.warnings,
    deploy,
  };
}
