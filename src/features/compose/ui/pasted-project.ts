/** Deploys a pasted Compose file in two steps, so that the user can review an update before anything changes. */
import { ensureNamespace } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import { listReleases, type SubmitOptions } from "#features/releases/api/index.ts";
import {
  ComposeError,
  composeServiceOf,
  type ConvertedProject,
  convertProject,
  loadPastedProject,
  orphansOf,
  pastedProjectNameOf,
  prepareNamespace,
  previewUp,
  type ProjectHandle,
  readClusterInventory,
  loadWithStoredVariables,
  releaseContextOf,
  serviceImageOf,
  takeProjectSnapshot,
  toDnsLabel,
  up,
  type UpPreview,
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
  /** The services differ from the stored file, and no release is on its way. */
  readonly hasDrifted: boolean;
}

export interface ComposeDeployPlan extends OpenedProject {
  /** `project` is the value of the project label. */
  readonly projectRef: ProjectRef;
  readonly isNew: boolean;
  /** The deployed services that the file does not define. */
  readonly orphans: readonly string[];
  /** By what happens to the orphans. Call `deploy` only after the user has confirmed the risks. */
  readonly previews: Readonly<Record<"warn" | "remove", UpPreview>>;
  /** The names of the stored variables, which take precedence over the pasted ones. */
  readonly overrides: readonly string[];
  readonly warnings: readonly string[];
  /** Resolves when all services are healthy. The leader stores the file as part of the release. */
  deploy(options: Pick<SubmitOptions, "onSubmit"> & { readonly removesOrphans: boolean }): Promise<void>;
}

export async function openProject(handle: ProjectHandle) {
  const isDeploying = (await listReleases(releaseContextOf(handle))).at(-1)?.status === "Deploying";
  const [stored, { workloads }] = await Promise.all([readStoredFile(handle), takeProjectSnapshot(handle, [])]);
  const differs = stored !== undefined && stored.fingerprint !== projectFingerprintOf(workloads);
  return { stored, workloads, hasDrifted: differs && !isDeploying };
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
  const { files, overrides, ...loaded } = await loadWithStoredVariables(reading, (stored) => ({
    ...loadPastedProject(pasted, stored),
    overrides: Object.keys(stored),
  }));
  const { project, withAllProfiles } = loaded;
  const [survey, opened] = await Promise.all([readClusterInventory(reading, withAllProfiles), openProject(reading)]);
  const conversion = convertProject(loaded, files, survey);
  for (const [name, service] of Object.entries(project.services)) {
    if (service.build && !survey.images.isLoaded(serviceImageOf({ project, name, service })))
      throw new ComposeError(`the image for ${name} must be built first; run "agent compose build"`);
  }

  const services = Object.keys(project.services);
  const undeclared = orphansOf(conversion, opened.workloads);
  // The leader repeats the warnings.
  const previewOf = (orphans: "warn" | "remove") =>
    previewUp({ ...reading, warn() {} }, conversion, { services, orphans });
  const keeping = await previewOf("warn");
  const previews = { warn: keeping, remove: undeclared.length > 0 ? await previewOf("remove") : keeping };
  const deploy: ComposeDeployPlan["deploy"] = async ({ removesOrphans, onSubmit }) => {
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
    await up(handle, current, { services, orphans }, { accepted: previews[orphans].risks, attachmentsOf, onSubmit });
  };
  return {
    ...opened,
    projectRef: { ...projectRef, project: projectLabel(project.name) },
    isNew: opened.workloads.length === 0,
    orphans: undeclared,
    previews,
    overrides,
    warnings: conversion.warnings,
    deploy,
  };
}
