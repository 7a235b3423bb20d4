/** Runtimes with one way to run containers share this check. */
import { RuntimeError, type SandboxConfig } from "./types.ts";

/** These handlers isolate by namespaces and control groups, as every runtime of kubun does. */
const ordinaryHandlers: readonly string[] = ["runc", "crun"];

/** A pod that asks for gVisor or a virtual machine must not get less isolation than that. */
export function requireOrdinaryHandler({ runtimeHandler }: SandboxConfig, runtimeName: string): void {
  if (runtimeHandler === undefined || ordinaryHandlers.includes(runtimeHandler)) return;
  const message = `the ${runtimeName} runtime has no handler "${runtimeHandler}", only ${ordinaryHandlers.join(" and ")}`;
  throw new RuntimeError("Unsupported", message);
}
