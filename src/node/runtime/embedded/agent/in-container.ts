/** Implements `agent init node …`, which prepares a container to run a node and then executes `agent …`. */
import { evacuateRootCgroup } from "../cgroup.ts";

export function execAgentInContainer(words: readonly string[]): void {
  evacuateRootCgroup();
  process.execve!(process.execPath, [process.argv0, ...words], process.env);
}
