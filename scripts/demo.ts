/**
 * The demo builds the binary, runs examples/web.yaml on a new cluster, lets two more nodes join, kills the leader, and
 * removes everything. Each step checks what it shows, so the demo fails if kubun does.
 */
import { readFileSync } from "node:fs";
import { Command } from "commander";
import { errorMessage } from "#lib/base/index.ts";
import { DemoCluster, type DemoNode } from "./demo/cluster.ts";
import { killOneContainer } from "./demo/containers.ts";
import { chooseMode } from "./demo/mode.ts";
import { showAnswers, showSite, withRequests } from "./demo/requests.ts";
import { bold, red, secondsSince, step, waitFor } from "./demo/terminal.ts";

const options = new Command("npm run demo --")
  .option("--keep", "leave the cluster running", false)
  .option("--simulated", "simulate the containers, also as root", false)
  .option("--no-build", "use dist/agent as it is")
  .parse()
  .opts<{ keep: boolean; simulated: boolean; build: boolean }>();

const mode = chooseMode({
  platform: process.platform,
  capabilities: process.platform === "linux" ? readFileSync("/proc/self/status", "utf8") : "",
  wantsSimulation: options.simulated,
});
console.log(bold(mode.announcement));
if (mode.type === "impossible") process.exit(1);

const isReal = mode.type === "real";
const cluster = new DemoCluster({ isReal });
/** The Service of examples/web.yaml has this port on every node. */
const url = "http://127.0.0.1:30080/";

let building: Bun.Subprocess | undefined;
let isEnding = false;
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.on(signal, () => void end(130, `\n${signal}: cleaning up …`));
}
try {
  if (options.build) await build();
  const first = await startFirstNode();
  await runApplication(first);
  await changeApplication(first);
  await addNodes(first);
  await killLeader();
  if (options.keep) printHowToGoOn(first);
  else await end(0, "\nCleaning up …");
} catch (error) {
  if (!isEnding) console.error(`\n${red("The demo failed:")} ${errorMessage(error)}\n\n${cluster.lastLogLines()}`);
  await end(1, "Cleaning up …");
}

async function build(): Promise<void> {
  step("Build dist/agent, the only file that a node needs");
  building = Bun.spawn([process.execPath, "scripts/build.ts"], { stdio: ["ignore", "inherit", "inherit"] });
  if ((await building.exited) !== 0) throw new Error("the build failed");
}

async function startFirstNode(): Promise<DemoNode> {
  step("Start a cluster of one node");
  return cluster.up();
}

async function runApplication(node: DemoNode): Promise<void> {
  if (isReal) {
    step("Make an image out of the binary itself");
    await node.show(["image", "build-self"]);
  }
  step("Run three web servers");
  const appliedMs = performance.now();
  await node.show(["apply", "-f", "examples/web.yaml"]);
  await node.show(["rollout", "status", "deployment/web"]);
  console.log(`Three pods were ready after ${secondsSince(appliedMs)}.`);
  await node.show(["get", "pods", "-o", "wide"]);
  if (isReal) {
    step(`Ask their Service at ${url}`);
    await showAnswers(url, 3);
    step("Give them a name with HTTPS");
    await showSite(node, cluster.httpsPort);
    step("Kill one container, and see it start again");
    await killOneContainer(node);
  } else {
    step("Delete one pod, and see it replaced");
    const [pod = ""] = (await node.read(["get", "pods", "-o", "name"])).split("\n");
    await node.show(["delete", pod]);
    await node.show(["rollout", "status", "deployment/web"]);
  }
  await node.show(["get", "pods"]);
}

async function changeApplication(node: DemoNode): Promise<void> {
  step("Scale to five");
  await node.show(["scale", "deployment/web", "--replicas=5"]);
  await node.show(["rollout", "status", "deployment/web"]);
  if (isReal) await showAnswers(url, 5);

  step("Roll out version 2 without downtime");
  const manifest = readFileSync("examples/web.yaml", "utf8")
    .replace('value: "1"', 'value: "2"')
    .replace("replicas: 3", "replicas: 5");
  await whileServing(async () => {
    await node.show(["apply", "-f", "-"], { stdin: manifest });
    await node.show(["rollout", "status", "deployment/web"]);
  });

  step("Roll back");
  await whileServing(async () => {
    await node.show(["rollout", "undo", "deployment/web"]);
    await node.show(["rollout", "status", "deployment/web"]);
  });
}

async function addNodes(first: DemoNode): Promise<void> {
  step("Let two more nodes join");
  if (isReal)
    console.log("One machine has one pod network, so these two nodes hold the cluster's data, but get no pods.");
  const token = (await first.read(["token", "create", "--uses", "2"])).trim();
  await cluster.join(token);
  await cluster.join(token);
  await waitFor("all three nodes vote", async () => (await first.replica()).voters.length === 3);
  await first.show(["member", "list"]);
}

async function killLeader(): Promise<void> {
  const leader = await cluster.leader();
  const survivor = cluster.nodes.find((node) => node !== leader)!;
  step(`Kill the leader, ${leader.name}, and go on writing through ${survivor.name}`);
  const write = (name: string) =>
    survivor.read(["apply", "-f", "-"], {
      stdin: JSON.stringify({ apiVersion: "v1", kind: "ConfigMap", metadata: { name } }),
    });
  await write("before-the-kill");
  await whileServing(async () => {
    console.log(`$ kill -9 ${leader.pid}`);
    const killedMs = performance.now();
    await leader.kill();
    // A write that meets the election may fail with an unknown outcome. It is safe to apply it again.
    await waitFor("a write is accepted", () => write("after-the-kill").catch(() => undefined));
    console.log(`The next write was accepted ${secondsSince(killedMs)} after the kill.`);
    await survivor.show(["get", "configmap", "before-the-kill", "after-the-kill"]);
    await survivor.show(["member", "list"]);

    step(`Start ${leader.name} again, and see that it has the write that it missed`);
    await leader.start(["up"]);
    await leader.show(["get", "configmap", "after-the-kill"]);
    await leader.show(["wait", "nodes", "--all", "--for=condition=Ready", "--timeout=60s"]);
    await leader.show(["rollout", "status", "deployment/web"]);
  });
}

/** Simulated containers cannot answer requests. */
function whileServing(work: () => Promise<void>): Promise<void> {
  return isReal ? withRequests(url, work) : work();
}

function printHowToGoOn(node: DemoNode): void {
  const withContainers = `
  curl ${url}

Run an image of your own, at https://app.localhost:${cluster.httpsPort}/:

  docker save app:1 | dist/agent image load - --data-dir ${node.dataDirectory}
  dist/agent deploy app --image app:1 --port 8080`;
  console.log(`
The cluster is still running, and its logs are in ${cluster.folder}. ${isReal ? "In a shell of root, go" : "Go"} on with:

  export KUBECONFIG=${node.kubeconfig}
  kubectl get pods -A              # or: dist/agent get pods -A
  dist/agent dashboard${isReal ? withContainers : ""}

End the cluster with:

  sh ${cluster.leaveRunning()}`);
}

/** A further call, such as that of a second Ctrl-C, does nothing: the first one ends the process. */
async function end(code: number, message: string): Promise<void> {
  if (isEnding) return;
  isEnding = true;
  console.log(message);
  building?.kill();
  const failures = await cluster.remove();
  for (const failure of failures) console.error(red(failure));
  if (failures.length > 0) process.exit(1);
  if (code === 0) console.log(`The cluster is gone. To keep it next time: ${bold("npm run demo -- --keep")}`);
  process.exit(code);
}
