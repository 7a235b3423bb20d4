/** A Compose project in a new directory, whose commands go to a real cluster. */
import { expect } from "bun:test";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { agentPath, type Cluster, run } from "../e2e/harness.ts";
import { testDirectory } from "../support/test-directory.ts";

export function composeProject(cluster: Cluster, name: string) {
  const cwd = join(testDirectory(), name);
  mkdirSync(cwd);
  const attempt = (...words: string[]) =>
    run([agentPath, "compose", ...words], { cwd, env: { KUBECONFIG: cluster.kubeconfig } });
  const must = async (...words: string[]) => {
    const result = await attempt(...words);
    expect(result).toMatchObject({ code: 0 });
    return result;
  };
  const write = (file: object | string, path = "compose.yaml") =>
    writeFileSync(join(cwd, path), typeof file === "string" ? file : JSON.stringify(file, null, 1));
  const names = async (kinds: string) =>
    (await cluster.must(["get", kinds, "-n", name, "-o", "name"])).split("\n").filter(Boolean);
  return { attempt, must, write, names };
}

/** Returns the body and the status of a request to this machine's proxy. */
export async function askProxy(url: string): Promise<string> {
  const flags = ["-sk", "--noproxy", "*", "--connect-to", "::127.0.0.1:443", "-w", "%{http_code}"];
  return (await run(["curl", ...flags, url])).stdout.replace(/\s+/g, " ");
}
