export { composeFileSchema } from "./convert/extension.ts";
export { serviceImageOf } from "./convert/container.ts";
export { localPortsAnnotation, sharedDirectoriesAnnotation, type TargetCluster } from "./convert/context.ts";
export { type ConvertedProject, convertProject, objectsInApplyOrder } from "./convert/convert.ts";
export {
  type LoadedProject,
  loadProject,
  loadProjectName,
  type LoadRequest,
  readEnvironment,
  readVariables,
} from "./load/load-project.ts";
export { serviceTemplateOf } from "./convert/pod-template.ts";
export { readEnvFile } from "./load/dotenv.ts";
export { isWithinDirectory } from "./load/local-paths.ts";
export { selectsProject } from "./load/variable-origins.ts";
export { loadPastedProject, pastedProjectNameOf } from "./load/pasted.ts";
export { withDependencies } from "./load/selection.ts";
export { parseCommand } from "./load/short-forms.ts";
export {
  composeAnnotations,
  composeLabels,
  toDnsLabel,
  pathOnNode,
  composeServiceOf,
  projectSelector,
} from "./names.ts";
export {
  type ServiceBuildConfig,
  type ComposeService,
  type Environment,
  type ProjectFileSystem,
  type Project,
  type StringMapping,
  composeFileBytesMax,
} from "./model.ts";
export { claimNamesOf } from "./convert/storage.ts";
export { isProjectDirectoryClaim } from "./convert/bind-mounts.ts";
export type { ContainerState } from "./run/container-state.ts";
export { down, stop } from "./run/down.ts";
export { restart, start, workloadsToRestart } from "./run/restart.ts";
export { isServiceDown, isStopped, replicasToRun, workloadsOf } from "./run/workloads.ts";
export { imageInfoOf } from "./convert/anonymous-volumes.ts";
export { hasHealthcheck, type Workload } from "./convert/workload.ts";
export {
  builtImagesOf,
  type ClusterInventory,
  displayImageOf,
  pinProjectImages,
  pullProjectImages,
  readClusterInventory,
  readProjectPins,
} from "./run/images.ts";
export {
  emptyIfDenied,
  isOneOff,
  ProjectObserver,
  servicePodsOf,
  type ProjectHandle,
  type ProjectSnapshot,
  podContainerState,
  takeProjectSnapshot,
} from "./run/observer.ts";
export { composeApplicationOf, releaseContextOf } from "./run/application.ts";
export { orphansOf, type UpOptions, warnOfOrphans } from "./run/declare.ts";
export { findUpRisks, previewUp, up, type UpPreview } from "./run/up.ts";
export { networkGrantsOf } from "./convert/network.ts";
export { prepareNamespace, previewNamespace } from "./run/namespace.ts";
export { changeStoredVariables, loadWithStoredVariables, readStoredVariables } from "./run/stored-variables.ts";
export { ComposeError, UnknownServiceError } from "./diagnostics.ts";
