export { type NodeFingerprint, RotationCoordinator, type RotationProgress } from "./coordinator.ts";
export { KubeletCredentialRenewer } from "./kubelet-credential-renewer.ts";
export { advanceCredentialRotation, findCredentialProblems } from "./leader-task.ts";
export { rotateServerCredentials } from "./server.ts";
export { readReplacementKeys, readRotationNotice } from "./state.ts";
export { acceptWorkerReport, isWorkerKeyExposed, withApprovedKeys, workerRotationReportSchema } from "./worker-keys.ts";
export { rotateWorkerCredentials } from "./worker.ts";
