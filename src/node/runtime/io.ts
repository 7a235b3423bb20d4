/** Runtimes that need a Linux host or a daemon. */
export { detectAppArmor } from "./apparmor.ts";
export { createDockerRuntime, destroyDockerRuntime } from "./docker/docker-runtime.ts";
export { explainCopiedDirectory } from "./embedded/agent/copied-directory.ts";
export { destroyEmbeddedRuntime } from "./embedded/agent/destroy.ts";
export {
  createEmbeddedRuntime,
  defaultRunDirectory,
  type EmbeddedRuntime,
  type EmbeddedRuntimeOptions,
} from "./embedded/agent/embedded-runtime.ts";
export type { EmbeddedImages } from "./images/service.ts";
export { createCriRuntime, destroyCriRuntime } from "./cri/cri-runtime.ts";
export { untouchedNetwork, withRuntimeForShutdown } from "./stopping.ts";
export { pauseProgram } from "./pause-program.ts";
export { checksumTree } from "./images/tree-checksum.ts";
