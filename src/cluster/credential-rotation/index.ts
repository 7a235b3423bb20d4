export { type NodeFingerprint, RotationCoordinator, type RotationProgress } from "./coordinator.ts";
export { KubeletRenewal } from "./kubelet-renewal.ts";
export { advanceCredentialRotation, findCredentialProblems } from "./leader-task.ts";
export { rotateServerCredentials } from "./server.ts";
export { readReplacementKeys, readRotationNotice } from "./state.ts";
export { acceptWorkerReport, isWorkerExposed, withApprovedKeys, workerReportSchema } from "./worker-keys.ts";
export { rotateWorkerCredentials } from "./worker.ts";
