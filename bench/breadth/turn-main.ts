/** Runs one group on one system. `isolation.ts` starts this script in new namespaces. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseYamlDocuments } from "#api/index.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { startDocker } from "#test/support/docker.ts";
import { startNodes } from "../support/volumes.ts";
import type { Kubeconfig } from "../upstream/client.ts";
import { writeWorkloadImage } from "../upstream/images.ts";
import { resultsPath, setUpNamespaces } from "../upstream/isolation.ts";
import { startWithoutPods } from "../upstream/node-measurements.ts";
import { prepareSystem } from "../upstream/systems.ts";
import { adoptSystemProcesses } from "../upstream/usage.ts";
import { groups } from "./groups.ts";
import { type BreadthTurn, Stage } from "./stage.ts";

const [directory = "", text = ""] = process.argv.slice(2);
const turn = JSON.parse(text) as BreadthTurn;
const group = groups[turn.group];

await setUpNamespaces(directory);
const stage = new Stage(turn);
{
  await using stack = new AsyncDisposableStack();
  await (turn.system === "docker" ? startDaemon(stack) : group.hasTwoNodes ? startPair(stack) : startNode(stack));
  stage.cgroup = adoptSystemProcesses(directory);
  await group.run(stage);
}
writeFileSync(resultsPath(directory), JSON.stringify(stage.samples));
process.exit(0);

async function startNode(stack: AsyncDisposableStack): Promise<void> {
  const system = await prepareSystem[turn.system as "kubun" | "upstream"](directory);
  stack.defer(() => system.stop());
  await startWithoutPods(system);
  const [{ clusters, users }] = parseYamlDocuments(readFileSync(system.kubeconfig, "utf8")) as [Kubeconfig];
  Object.assign(stage.env, { KUBECONFIG: system.kubeconfig, SERVER: clusters[0].cluster["server"] });
  const files = {
    cacert: clusters[0].cluster["certificate-authority-data"],
    cert: users[0].user["client-certificate-data"],
    key: users[0].user["client-key-data"],
  };
  for (const [name, data] of Object.entries(files)) writeFileSync(join(stage.directory, name), atob(data!));
  const options = ["silent", "show-error", "fail", ...Object.keys(files).map((name) => `${name} ${name}`)];
  writeFileSync(join(stage.directory, ".curlrc"), options.join("\n"));
  // kubeadm would create this binding in a later phase.
  const binding = "kubelet-client --clusterrole system:kubelet-api-admin --user kube-apiserver-kubelet-client";
  if (turn.system === "upstream") await stage.run(`kubectl create clusterrolebinding ${binding}`);
}

async function startPair(stack: AsyncDisposableStack): Promise<void> {
  process.env.TMPDIR = stage.directory;
  const segment = stack.use(new NetworkSegment(2));
  const [server] = await startNodes(segment, stack);
  stage.inside = segment.machines[0]!.inside([]);
  stage.env["KUBECONFIG"] = server!.kubeconfig;
  await loadImage("agent image load image.tar");
}

async function startDaemon(stack: AsyncDisposableStack): Promise<void> {
  process.env.TMPDIR = stage.directory;
  stage.env["DOCKER_HOST"] = stack.use(await startDocker("--network")).host;
  await loadImage("docker load --input image.tar");
}

async function loadImage(script: string): Promise<void> {
  await writeWorkloadImage(join(stage.directory, "image.tar"));
  await stage.run(script);
}
