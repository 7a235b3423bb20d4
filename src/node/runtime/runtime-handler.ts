/** The RuntimeClass check for runtimes that have only one handler. */
import { RuntimeError, type SandboxConfig } from "./types.ts";

/** Handlers that isolate with namespaces and cgroups, as all of kubun's runtimes do. */
const ordinaryHandlers: readonly string[] = ["runc", "crun"];

/** A pod that asks for gVisor or a virtual machine must not get less isolation than that. */
export function requireDefaultRuntimeHandler({ runtimeHandler }: SandboxConfig, runtimeName: string): void {
  if (runtimeHandler === undefined || ordinaryHandlers.includes(runtimeHandler)) return;
  const message = `the ${runtimeName} runtime has no handler "${runtimeHandler}", only ${ordinaryHandlers.join(" and ")}`;
  throw new RuntimeError("Unsupported", message);
}
