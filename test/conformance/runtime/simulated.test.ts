import { createSystemWorld } from "#lib/base/io.ts";
import { createSimulatedRuntime } from "#node/runtime/index.ts";
import { runtimeContract } from "./contract.ts";

const image = "kubun.test/busybox:latest";

runtimeContract("simulated", { processes: false }, async () => ({
  runtime: createSimulatedRuntime({ world: createSystemWorld({ level: "error" }), images: [image] }),
  image,
  directory: "/nowhere",
  dispose: async () => undefined,
}));
