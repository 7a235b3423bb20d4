/** Implements `npm run dev`. */
import { watch } from "node:fs";
import { join, resolve } from "node:path";
import { Command } from "@commander-js/extra-typings";
import pLimit from "p-limit";
import { type LocalServer, startLocalServer } from "#cli/dashboard/local-server.ts";
import { connectWithKubeconfig } from "#cli/system/kubeconfig.ts";
import { LiveDashboard } from "./dev/dashboard.ts";
import { DevNode } from "./dev/node.ts";

const program = new Command("npm run dev --")
  .description("Runs a node with simulated containers from source. A change restarts it, and reloads the dashboard.")
  .argument("[agent flags...]", 'flags for "agent up", after a second --')
  .option("--inspect", "let a debugger attach to the process of the API server and the controllers")
  .parse();

const stateDirectory = resolve(".cache/dev");
/** An editor or Git writes several files in a row. */
const debounceMs = 200;

const node = new DevNode({
  dataDirectory: join(stateDirectory, "node"),
  // The path keeps web pages from attaching. It stays the same when the node restarts.
  bunFlags: program.opts().inspect ? [`--inspect=127.0.0.1:6499/${crypto.randomUUID()}`] : [],
  agentFlags: program.args,
});
const dashboard = new LiveDashboard(join(stateDirectory, "ui"));
let localServer: LocalServer | undefined;

const changed = new Set<string>();
const updates = pLimit(1);
let debounce: Timer | undefined;
for (const directory of ["src", "cmd"]) {
  watch(directory, { recursive: true }, (_, name) => {
    if (!name || !/(?<!\.test)\.(tsx?|css|json|txt)$/.test(name)) return;
    changed.add(join(directory, name));
    clearTimeout(debounce);
    debounce = setTimeout(() => void updates(applyChanges), debounceMs);
  });
}
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
  process.on(signal, () => void node.stop().then(() => process.exit()));
process.on("exit", () => void node.stop());

console.log("Starting a node, and bundling the dashboard …");
await updates(() => update({ restartsNode: true }));

async function applyChanges(): Promise<void> {
  const paths = [...changed];
  changed.clear();
  if (paths.length === 0) return;
  const restartsNode = paths.some(
    (path) => !/^(cmd\/(dashboard|playground)|src\/((dashboard|playground)\/browser|features\/[^/]+\/ui))\//.test(path),
  );
  console.log(`\n${paths[0]} changed. ${restartsNode ? "Restarting the node" : "Bundling the dashboard"} …`);
  await update({ restartsNode });
}

async function update({ restartsNode }: { readonly restartsNode: boolean }): Promise<void> {
  const isReady = restartsNode && (await node.restart());
  // This reloads the page, which cannot sign in while the node is down.
  await dashboard.rebuild();
  if (isReady) localServer ??= await serveDashboard();
  console.log("Watching src and cmd for changes.");
}

/** The local server outlives the node's restarts, so the browser stays signed in. */
async function serveDashboard(): Promise<LocalServer> {
  const { server, upstream } = await connectWithKubeconfig({ kubeconfig: node.kubeconfig });
  const onReuse = () => console.log("A link works only once. Press Enter for a new one.");
  const started = startLocalServer({ server, upstream: upstream!, port: 0, onReuse, serveAssets: dashboard.serve });
  const printLink = () => console.log(`  Dashboard:  ${started.newLink()}`);
  printLink();
  console.log(`  Commands:   KUBECONFIG=${node.kubeconfig} npx bun cmd/agent/main.ts get nodes\n`);
  console.log(`Enter prints a new link, and Ctrl-C stops. To start over, delete ${stateDirectory}.`);
  if (process.stdin.isTTY) process.stdin.on("data", printLink);
  return started;
}
