/**
 * Entry point for when controller-runtime's envtest runs the binary as `etcd` or `kube-apiserver`
 * (docs/internals/api-server.md#envtest).
 */
import { ConfigError } from "../config/config-error.ts";
import { type EnvtestFlags, parseEnvtestFlags } from "./flags.ts";
import type { ControlPlaneComposition } from "../server/composition.ts";

const help = {
  etcd: "kubun standing in for envtest's etcd. It only serves /health; kube-apiserver keeps the objects in memory.",
  "kube-apiserver": "kubun standing in for envtest's kube-apiserver. See docs/guides/extending.md.",
};

/** Runs until a signal terminates the process. There is no state to save. */
export async function runEnvtestBinary(
  name: keyof typeof help,
  words: readonly string[],
  loadControlPlane: () => Promise<ControlPlaneComposition>,
): Promise<void> {
  const flags = parseEnvtestFlags(words);
  // envtest searches the help output for optional flags.
  if (flags.has("help")) return console.log(help[name]);
  for (const signal of ["SIGTERM", "SIGINT"] as const) process.on(signal, () => process.exit(0));
  try {
    if (name === "etcd") answerHealthChecks(flags);
    else await (await import("./api-server.ts")).serveApi(await loadControlPlane(), flags);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    console.error(`${name}: ${error.message}`);
    process.exit(1);
  }
}

function answerHealthChecks(flags: EnvtestFlags): void {
  const url = URL.parse(flags.get("listen-client-urls")?.[0] ?? "");
  if (url === null) throw new ConfigError("--listen-client-urls needs a URL");
  Bun.serve({
    hostname: url.hostname,
    port: Number(url.port),
    routes: { "/health": Response.json({ health: "true" }) },
    fetch: () => new Response(`${help.etcd}\n`, { status: 501 }),
  });
}
