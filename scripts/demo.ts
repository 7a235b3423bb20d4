/**
 * The demo builds the binary, runs examples/web.yaml on a new cluster of three nodes, kills the leader, and
 * removes everything. Each step checks what it shows, so the demo fails if kubun does.
 */
import { readFileSync } from "node:fs";
import { Command } from "commander";
import { errorMessage } from "#lib/base/index.ts";
import type { AgentCli, DemoCluster } from "./demo/cluster.ts";
import { killOneContainer } from "./demo/containers.ts";
import { DockerCluster } from "./demo/docker-cluster.ts";
import { chooseDemoMode } from "./demo/mode.ts";
import { ProcessCluster } from "./demo/process-cluster.ts";
import { showPodResponses, showSite, withBackgroundRequests } from "./demo/requests.ts";
import { bold, red, secondsSince, printStepTitle, waitFor } from "./demo/terminal.ts";
import { run } from "./run.ts";

const options = new Command("npm run demo --")
  .option("--keep", "leave the cluster running", false)
  .option("--simulated", "simulate the containers, even as root", false)
  .option("--no-build", "use dist/agent as it is")
  .parse()
  .opts<{ keep: boolean; simulated: boolean; build: boolean }>();

const mode = chooseDemoMode({
  platform: process.platform,
  capabilities: process.platform === "linux" ? readFileSync("/proc/self/status", "utf8") : "",
  hasDocker: Bun.which("docker") !== null && (await run(["docker", "version"], { timeoutMs: 10_000 })).code === 0,
  wantsSimulation: options.simulated,
});
console.log(bold(mode.announcement));
if (mode.type === "impossible") process.exit(1);

const isReal = mode.type !== "simulated";
const isInDocker = mode.type === "docker";
/** NodePort of the Service in examples/web.yaml. */
const nodePort = 30080;
const url = `http://127.0.0.1:${nodePort}/`;
const cluster: DemoCluster = isInDocker ? new DockerCluster(nodePort) : new ProcessCluster({ isReal });

let building: Bun.Subprocess | undefined;
let isEnding = false;
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.on(signal, () => void end(130, `\n${signal}: cleaning up …`));
}
try {
  if (options.build) await build();
  printStepTitle(`Start a cluster of ${isInDocker ? "three nodes" : "one node"}`);
  const agent = await cluster.up();
  await runApplication(agent);
  await changeApplication(agent);
  await formQuorum(agent);
  await killLeader();
  if (options.keep) printNextSteps();
  else await end(0, "\nCleaning up …");
} catch (error) {
  if (!isEnding)
    console.error(`\n${red("The demo failed:")} ${errorMessage(error)}\n\n${await cluster.lastLogLines()}`);
  await end(1, "Cleaning up …");
}

async function build(): Promise<void> {
  printStepTitle("Build dist/agent, the only file that a node needs");
  building = Bun.spawn([process.execPath, "scripts/build.ts"], { stdio: ["ignore", "inherit", "inherit"] });
  if ((await building.exited) !== 0) throw new Error("the build failed");
}

async function runApplication(agent: AgentCli): Promise<void> {
  if (isReal) {
    printStepTitle("Build an image from the binary itself");
    await cluster.nodes[0]!.agent.show(["image", "build-self"]);
  }
  printStepTitle("Run three web servers");
  const appliedMs = performance.now();
  await agent.show(["apply", "-f", "examples/web.yaml"]);
  await agent.show(["rollout", "status", "deployment/web"]);
  console.log(`Three pods were ready after ${secondsSince(appliedMs)}.`);
  await agent.show(["get", "pods", "-o", "wide"]);
  if (isReal) {
    printStepTitle(`Send requests to their Service at ${url}`);
    await showPodResponses(url, 3);
    printStepTitle("Expose them over HTTPS");
    await showSite(agent, cluster.httpsPort);
  }
  // Docker may run in a virtual machine, whose processes this host cannot see.
  if (isReal && !isInDocker) {
    printStepTitle("Kill one container, and watch it restart");
    await killOneContainer(agent);
  } else {
    printStepTitle("Delete one pod, and watch it be replaced");
    const [pod = ""] = (await agent.read(["get", "pods", "-o", "name"])).split("\n");
    await agent.show(["delete", pod]);
    await agent.show(["rollout", "status", "deployment/web"]);
  }
  await agent.show(["get", "pods"]);
}

async function changeApplication(agent: AgentCli): Promise<void> {
  printStepTitle("Scale to five");
  await agent.show(["scale", "deployment/web", "--replicas=5"]);
  await agent.show(["rollout", "status", "deployment/web"]);
  if (isReal) await showPodResponses(url, 5);

  printStepTitle("Roll out version 2 without downtime");
  const manifest = readFileSync("examples/web.yaml", "utf8")
    .replace('value: "1"', 'value: "2"')
    .replace("replicas: 3", "replicas: 5");
  await whileServing(async () => {
    await agent.show(["apply", "-f", "-"], { stdin: manifest });
    await agent.show(["rollout", "status", "deployment/web"]);
  });

  printStepTitle("Roll back");
  await whileServing(async () => {
    await agent.show(["rollout", "undo", "deployment/web"]);
    await agent.show(["rollout", "status", "deployment/web"]);
  });
}

async function formQuorum(agent: AgentCli): Promise<void> {
  printStepTitle(isInDocker ? "Check that all three nodes are voters" : "Join two more nodes");
  await cluster.grow();
  await waitFor("all three nodes vote", async () => (await cluster.nodes[0]!.agent.replica()).voters.length === 3);
  await agent.show(["member", "list"]);
}

async function killLeader(): Promise<void> {
  const leader = await waitFor("a node leads", async () => {
    const { leader: id, members } = await cluster.nodes[0]!.agent.replica();
    return cluster.nodes.find(({ name }) => name === members.find((member) => member.id === id)?.name);
  });
  const survivor = cluster.nodes.find((node) => node !== leader)!;
  printStepTitle(`Kill the leader, ${leader.name}, and keep writing through ${survivor.name}`);
  const write = (name: string) =>
    survivor.agent.read(["apply", "-f", "-"], {
      stdin: JSON.stringify({ apiVersion: "v1", kind: "ConfigMap", metadata: { name } }),
    });
  await write("before-the-kill");
  const outage = async () => {
    const killedMs = performance.now();
    await leader.kill();
    // A write during the election may fail with an unknown outcome. Retrying it is safe.
    await waitFor("a write is accepted", () => write("after-the-kill").catch(() => undefined));
    console.log(`The next write was accepted ${secondsSince(killedMs)} after the kill.`);
    await survivor.agent.show(["get", "configmap", "before-the-kill", "after-the-kill"]);
    await survivor.agent.show(["member", "list"]);

    printStepTitle(`Restart ${leader.name}, and check that it has the write that it missed`);
    await leader.restart();
    await leader.agent.show(["get", "configmap", "after-the-kill"]);
    await leader.agent.show(["wait", "nodes", "--all", "--for=condition=Ready", "--timeout=60s"]);
    await leader.agent.show(["rollout", "status", "deployment/web"]);
  };
  // Killing a Docker node also takes down its pods and ports, like a machine failure.
  await (isInDocker ? outage() : whileServing(outage));
}

/** Simulated containers cannot answer requests. */
function whileServing(work: () => Promise<void>): Promise<void> {
  return isReal ? withBackgroundRequests(url, work) : work();
}

function printNextSteps(): void {
  const { kubeconfig, imageFlags, removal } = cluster.leaveRunning();
  const withContainers = `
  curl ${url}

Run an image of your own, at https://app.localhost:${cluster.httpsPort}/:

  docker save app:1 | dist/agent image load -${imageFlags}
  dist/agent deploy app --image app:1 --port 8080`;
  console.log(`
The cluster is still running. ${mode.type === "real" ? "In a root shell, continue" : "Continue"} with:

  export KUBECONFIG=${kubeconfig}
  kubectl get pods -A              # or: dist/agent get pods -A
  dist/agent dashboard${isReal ? withContainers : ""}

Remove the cluster with:

  ${removal}`);
}

/** Cleans up and exits. Later calls, such as from a second Ctrl-C, do nothing. */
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
