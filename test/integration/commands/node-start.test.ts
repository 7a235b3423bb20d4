import { expect, onTestFinished } from "bun:test";
import * as fs from "node:fs";
import * as os from "node:os";
import * as app from "#app/index.ts";
import * as health from "#features/health/cli/index.ts";
import * as baseIo from "#lib/base/io.ts";
import type { StartNodeOptions } from "../../../src/app/node.ts";
import {
  helpTranscript,
  note,
  pathOf,
  recordCall,
  replace,
  reply,
  run,
  runEach,
  scriptProcess,
  setVariable,
  transcript,
  writeFile,
} from "./harness.ts";
import { inTurn } from "./surroundings.ts";

helpTranscript("up", "join", "install", "envtest", "image import", "image build-self");

const forever = new Promise(() => undefined);
const running = (over: unknown, more = {}) => ({
  role: "server",
  over,
  isShuttingDown: () => false,
  stop: () => recordCall("stop"),
  ...more,
});
const configured = (more = {}) => ({
  resolveConfig: { dataDirectory: pathOf("node"), nodeName: "m1", kubeconfigPath: "/admin.kubeconfig", ...more },
});

transcript("up prints the next steps for the node's role", async () => {
  scriptProcess();
  reply(configured());
  await run("up", {
    async startNode(_: object, { print, onOffline }: StartNodeOptions) {
      print("store", "ready");
      onOffline?.();
      await Bun.sleep(1);
      return running("left");
    },
  });
  await run("up", { startNode: running("left", { role: "worker" }) });
  setVariable("SUDO_USER", "jane");
  await run("up", { ...configured({ isApiOnly: true }), startNode: running("left") });
});

transcript("a node that is still starting after 30 s does not block the machine's boot", async () => {
  scriptProcess();
  replace(globalThis, "setTimeout", (callback: () => void, delayMs: number) => {
    recordCall("after", delayMs);
    callback();
  });
  await run("up", { startNode: "left" });
});

transcript("up restarts the node whenever it asks, and waits longer after each failure", async () => {
  scriptProcess();
  replace(app, "restartDelayMs", (failures: number) => recordCall("restartDelayMs", failures));
  await run("up", { startNode: inTurn("promoted", "failed", "failed", "renewed", "readdressed", "left") });
  for (const startNode of ["proven", "rejected"]) await run("up", { startNode });
  await run("up", { startNode: "probation", runProbation: inTurn({ type: "rejected" }, { type: "stopped" }) });
  await run("up", {
    startNode: inTurn("probation", "left"),
    runProbation: { type: "installed", binaryPath: "/new/agent" },
  });
});

transcript("the first signal stops the node, and the second one exits at once", async () => {
  const send = scriptProcess();
  const signalled = (node: unknown, ...signals: string[]) => ({
    startNode() {
      signals.forEach(send);
      return node;
    },
  });
  await run("up", signalled(undefined, "SIGINT", "SIGTERM"));
  await run("up", signalled(running(forever, { role: "worker" }), "SIGTERM"));
  await run("up", signalled(running(forever, { role: "worker", isShuttingDown: () => true }), "SIGTERM"));
});

transcript("a failed start is recorded, unless another agent runs in the directory", async () => {
  scriptProcess();
  await run("up", { startNode: new Error("the directory is locked") });
  reply({ status: new Error("no agent is running") });
  replace(app, "recordLastFailure", ({ root }: { root: string }, error: Error) =>
    recordCall("recordLastFailure", root, error.message),
  );
  await run("up", { ...configured(), startNode: new Error("the port is taken") });
  await runEach("up", ["", "--data-dir /srv"], { resolveConfig: new Error("a setting is wrong") });
  await run("up", { startNode: new app.NodeLeftError("this node was removed") });
});

transcript("the first start checks the machine, unless the runtime is simulated", async () => {
  scriptProcess();
  replace(app, "agentCommand", () => ["agent"]);
  reply({
    startNode: () =>
      running(new Promise((end) => void setImmediate(end, "left")), { role: "worker", isFirstStart: true }),
  });
  await runEach("up", ["", "--runtime simulated"], { runProgram: { stdout: "swap is on\n" } });
  await run("up", { runProgram: new Error("timed out") });
  await run("up", {
    runProgram: (_: unknown, { signal }: { signal: AbortSignal }) =>
      new Promise((_end, fail) => signal.addEventListener("abort", fail)),
  });
});

transcript("a new node needs a peer and a token, and a restart needs neither", async () => {
  scriptProcess();
  reply({ startNode: "left" });
  writeFile("token", "from-file\n");
  const endings = [
    "",
    "m1",
    "--token-file $DIR/token",
    "m1 --token-file $DIR/token",
    "m1 --token-file $DIR/gone",
    "m1 --token given --token-file $DIR/gone",
  ];
  await runEach("join", [
    ...endings,
    "m1 --role boss",
    "m1 --token given --role worker --label a=1 --label b=2 --config /c.yaml",
  ]);
  note("The data directory holds a node.");
  reply({ readNodeFile: {} });
  await runEach("join", endings);
  replace(baseIo, "readUserText", (source: unknown) => (source === 0 ? "from-stdin" : ""));
  await run("join m1 --token-file -");
  setVariable("KUBUN_TOKEN", "from-variable");
  await run("join m1");
  note("An interrupted rejoin continues without a peer.");
  await Bun.write(app.dataPaths(pathOf("")).rejoin, "");
  await run("-n ignored up");
});

transcript("install checks the machine first, and prints the next steps for the node's role", async () => {
  const { PATH } = process.env;
  onTestFinished(() => {
    process.env["PATH"] = PATH;
  });
  process.env["PATH"] = "/bin";
  const planned = (disabled: string[], more = {}) => ({
    planInstallation: {
      binary: "/bin/agent",
      config: { dataDirectory: "/srv", apiPort: 6443, disabled: new Set(disabled) },
      ...more,
    },
  });
  const isFit = inTurn(false, true);
  replace(health, "passesPreflightChecks", (_io, _config, peer) => {
    recordCall("passesPreflightChecks", peer);
    return isFit();
  });
  await runEach("install", ["", "--no-check --bin-dir /bin --data-dir /srv"], { ...planned([]), install: true });
  await run("install --join m1 --token given", planned([], { joining: { peer: "m1" } }));
  for (const role of ["server", "worker"])
    await run("install", { ...planned(["web"]), readNodeFile: { cluster: { role } } });
});

transcript("envtest replaces its own links, but no other file", async () => {
  setVariable("XDG_CACHE_HOME", pathOf("cache"));
  writeFile("bin/kubectl");
  await runEach("envtest", ["", "$DIR/assets", "$DIR/assets", "$DIR/bin"]);
  setVariable("XDG_CACHE_HOME", "");
  replace(os, "homedir", () => pathOf("home"));
  await run("envtest");
  expect(fs.readdirSync(pathOf("bin"))).toEqual(["kubectl"]);
  for (const name of ["etcd", "kube-apiserver", "kubectl"])
    expect(fs.readlinkSync(pathOf(`assets/${name}`))).toBe(process.execPath);
});

transcript("an image is imported from a file or a URL, with a hint only in a terminal", async () => {
  const loaded = { result: "sha256:0123456789abcdef", warnings: [] };
  writeFile("a.tar", "from the file");
  reply({
    importImage: ({ path }: { path: string }) => ({ ...loaded, warnings: [`read "${fs.readFileSync(path, "utf8")}"`] }),
    listImages: [
      { repoTags: ["other"], tcpPorts: [80] },
      { repoTags: ["docker.io/library/web:1"], tcpPorts: [22, 3000] },
    ],
  });
  await runEach("image import", [
    "$DIR/a.tar",
    "$DIR/http://b web",
    "$DIR web",
    "$DIR/a.tar --name web -m first -c 'USER 1'",
  ]);
  await runEach(
    "image import $DIR/a.tar",
    ["web:1", "docker.io/jane/my__app.v2:1", "mirror.docker.io/a/b", "sha256:1"],
    { io: { interactive: true } },
  );
  replace(
    globalThis,
    "fetch",
    inTurn(new Response("from the URL"), new Response("", { status: 404 }), new Response(null, { status: 204 })),
  );
  await runEach("image import --name web", [
    "https://files.test/a",
    "http://files.test/missing",
    "http://files.test/empty",
  ]);
  for (const buildSelfImage of [
    loaded,
    { ...loaded, result: "a name" },
    { hasFailed: true, warnings: ["m1 is full", "m2 is full"] },
  ])
    await run("image build-self", { buildSelfImage });
});
