/** Runtimes that need a Linux machine or a daemon. */
export { createDockerRuntime, destroyDockerRuntime } from "../docker/edge/docker-runtime.ts";
export { destroyEmbeddedRuntime } from "../embedded/edge/agent/destroy.ts";
export {
  createEmbeddedRuntime,
  type EmbeddedRuntime,
  type EmbeddedRuntimeOptions,
} from "../embedded/edge/agent/embedded-runtime.ts";
export { findMissing, readHostFacts } from "../embedded/edge/agent/preflight.ts";
export { detectCgroups } from "../embedded/edge/cgroup.ts";
export type { EmbeddedImages } from "../images/edge/service.ts";
export { byteStreamOf } from "../streams/edge/byte-stream.ts";
export { createCriRuntime, destroyCriRuntime } from "../cri/edge/cri-runtime.ts";
