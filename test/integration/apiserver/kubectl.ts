/** Runs stock kubectl, if it is installed, against a listening test server. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { runProgram } from "#cli/program/root.ts";
import { bufferIo } from "#cli/terminal/test-io.ts";
import { createProgram } from "#cmd/agent/commands.ts";
import { kubectlEnv } from "../../support/kubectl-env.ts";
import { listenLocally, testPki } from "./certificates.ts";
import type { TestServer } from "./harness.ts";

/** kubectl on the PATH, and the newest release if the tools were fetched. */
const fetched = ".cache/tools/kubectl/usr/bin/kubectl";
export const kubectls = [Bun.which("kubectl"), existsSync(fetched) ? resolve(fetched) : null].filter(
  (path) => path !== null,
);

export interface Kubectl extends AsyncDisposable {
  /** The working directory. */
  readonly directory: string;
  run(kubectl: string, ...args: readonly string[]): Promise<{ readonly code: number; readonly out: string }>;
}

/** Returns a kubectl that acts as the administrator. */
export async function openKubectl(api: TestServer): Promise<Kubectl> {
  const { ca, admin } = await testPki();
  const listener = await listenLocally(api);
  const directory = mkdtempSync(join(tmpdir(), "kubun-kubectl-"));
  const cluster = { server: `https://127.0.0.1:${listener.port}`, "certificate-authority-data": btoa(ca.certificate) };
  const user = { "client-certificate-data": btoa(admin.certificate), "client-key-data": btoa(admin.key) };
  const kubeconfig = {
    apiVersion: "v1",
    kind: "Config",
    "current-context": "test",
    clusters: [{ name: "test", cluster }],
    users: [{ name: "test", user }],
    contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
  };
  writeFileSync(join(directory, "kubeconfig"), JSON.stringify(kubeconfig));
  return {
    directory,
    async run(kubectl, ...args) {
      const child = Bun.spawn([kubectl, `--cache-dir=${directory}/cache`, ...args], {
        env: { ...process.env, ...kubectlEnv, KUBECONFIG: join(directory, "kubeconfig") },
        cwd: directory,
        stdout: "pipe",
        stderr: "pipe",
      });
      const [out, err, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
      return { code, out: (out + err).trim() };
    },
    async [Symbol.asyncDispose]() {
      await listener.close();
      rmSync(directory, { recursive: true });
    },
  };
}

/** Runs `agent` in this process, with a working directory and a value for $KUBECONFIG. Calls must not overlap. */
export async function runAgentIn(directory: string, words: readonly string[], kubeconfig = "kubeconfig") {
  const before = { directory: process.cwd(), kubeconfig: process.env.KUBECONFIG };
  const { io, text, errors } = bufferIo();
  process.chdir(directory);
  process.env.KUBECONFIG = kubeconfig;
  try {
    const code = await runProgram(io, await createProgram(io, words), words);
    return { code, stdout: text(), stderr: errors() };
  } finally {
    process.chdir(before.directory);
    if (before.kubeconfig === undefined) delete process.env.KUBECONFIG;
    else process.env.KUBECONFIG = before.kubeconfig;
  }
}
