/**
 * End-to-end tests on dist/agent, in a network namespace of their own so that ports, devices and firewall rules of this
 * machine stay as they are:   bun scripts/e2e.ts [test files]
 */
import { ensurePythonClients } from "./python-clients.ts";
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { ensureGoProgram, goPrograms } from "./go-programs.ts";
import { cachedTool, ensureDocker, ensureTool, type ToolName } from "./tools.ts";

/** The folders of end-to-end tests. */
export const endToEndTests = ["test/e2e", "test/attack/agent"] as const;

/** Time limit of tests and hooks. It only ends those that hang, so a slow machine must not reach it. */
const timeoutMs = 300_000;

/**
 * Downloads the tools of the tests first, because the namespace has no network. Then runs the tests; resolves with the
 * exit code.
 */
export async function runEndToEnd(files: readonly string[], onOutput: (chunk: Uint8Array) => void): Promise<number> {
  if (process.getuid?.() !== 0) {
    onOutput(
      new TextEncoder().encode("End-to-end tests need root (namespaces, mounts); run them with sudo.\n 1 skip\n"),
    );
    return 0;
  }
  await downloadTools(files);
  const kubectl = cachedTool("kubectl");
  const child = Bun.spawn(["unshare", "--net", "--", process.execPath, "test", `--timeout=${timeoutMs}`, ...files], {
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
    env: { ...process.env, FORCE_COLOR: "0", KUBUN_E2E: "1", ...(kubectl ? { KUBUN_KUBECTL: kubectl } : {}) },
  });
  const pass = async (stream: ReadableStream<Uint8Array>) => {
    for await (const chunk of stream) onOutput(chunk);
  };
  await Promise.all([pass(child.stdout), pass(child.stderr)]);
  return child.exited;
}

/** Only what these tests name: building the Go programs takes minutes. */
async function downloadTools(files: readonly string[]): Promise<void> {
  const source = files
    // Others are flags of `bun test`.
    .filter((file) => existsSync(file))
    .flatMap(testFilesOf)
    .map((file) => readFileSync(file, "utf8"))
    .join("");
  const isNamed = (name: string): boolean => source.includes(`"${name}"`);
  const missing = (name: string) => (error: Error) =>
    console.log(`${name} is not to be had: ${error.message.split("\n")[0]}`);
  const tools = ["registry", "etcd", "etcdctl", "faketime", "containerd"] as const satisfies readonly ToolName[];
  for (const tool of ["kubectl", "busybox", ...tools.filter(isNamed)] as const) {
    await ensureTool(tool).catch(missing(tool));
  }
  for (const program of goPrograms.filter(isNamed)) await ensureGoProgram(program).catch(missing(program));
  if (source.includes("support/browser.ts")) await ensureTool("chromium").catch(missing("chromium"));
  if (isNamed("python")) await ensurePythonClients().catch(missing("python"));
  const noDocker = isNamed("docker") ? await ensureDocker() : undefined;
  if (noDocker) console.log(`docker is not to be had: ${noDocker}`);
}

/** `path` is a test file, or a folder with test files. */
function testFilesOf(path: string): readonly string[] {
  if (!statSync(path).isDirectory()) return [path];
  return [...new Bun.Glob("**/*.test.ts").scanSync(path)].map((file) => join(path, file));
}

if (import.meta.main) {
  const files = process.argv.slice(2);
  process.exit(await runEndToEnd(files.length > 0 ? files : endToEndTests, (chunk) => process.stdout.write(chunk)));
}
