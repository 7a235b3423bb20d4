/** `agent init node …` prepares a container for a node, and then becomes `agent …`. */
import { vacateRootCgroup } from "../cgroup.ts";

export function runAsNode(words: readonly string[]): void {
  vacateRootCgroup();
  process.execve!(process.execPath, [process.argv0, ...words], process.env);
}
