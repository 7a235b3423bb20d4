/**
 * The demo: builds the binary, starts a cluster with a temporary data directory and runs examples/web.yaml. It shows
 * requests, the replacement of a container, scaling and a roll-out, and then removes everything.
 *
 *   npm run demo              clean up at the end (and on Ctrl-C)
 *   npm run demo -- --keep    leave the cluster running
 */
import { request as httpsRequest } from "node:https";
import { closeSync, existsSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const keep = process.argv.includes("--keep");
const agent = join(process.cwd(), "dist", "agent");
const colours = process.stdout.isTTY === true && !process.env.NO_COLOR;
const paint = (code: string, text: string) => (colours ? `\x1b[${code}m${text}\x1b[0m` : text);

/** In examples/site.yaml. */
const siteHost = "shop.example.com";

interface Cluster {
  readonly dataDirectory: string;
  readonly process: Bun.Subprocess;
  readonly url: string;
  /** Of the HTTP proxy for Ingresses, with TLS. */
  readonly httpsPort: number;
}

let cluster: Cluster | undefined;
let dataDirectory: string | undefined;
let stopping = false;
/** Running commands. Their errors are ignored when the demo ends. */
const commands = new Set<Bun.Subprocess>();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.once(signal, () => void end(130, `\n${signal}: cleaning up …`));
}

try {
  await demo();
  if (keep) printHowToGoOn();
  else await end(0, "\nCleaning up …");
} catch (error) {
  if (!stopping) {
    console.error(`\n${paint("31", "The demo failed:")} ${error instanceof Error ? error.message : String(error)}`);
    await end(1, "Cleaning up …");
  }
}

async function demo(): Promise<void> {
  step("Build dist/agent");
  await run(["bun", "scripts/build.ts"], { show: true });

  step("Start a cluster of one");
  dataDirectory = mkdtempSync(join(tmpdir(), "kubun-demo-"));
  const started = performance.now();
  // A file, because with --keep the agent outlives the demo, and a pipe would keep its reader waiting.
  const log = openSync(logOf(dataDirectory), "w");
  // This machine may have a web server of its own.
  const httpPort = freePort();
  const httpsPort = freePort();
  const ports = ["--http-port", String(httpPort), "--https-port", String(httpsPort)];
  const child = Bun.spawn([agent, "up", "--data-dir", dataDirectory, "--bind", "127.0.0.1", ...ports], {
    stdio: ["ignore", log, log],
    // Ctrl-C only reaches the demo, which then stops the agent.
    detached: true,
  });
  closeSync(log);
  await printUntilReady(child, logOf(dataDirectory));
  cluster = { dataDirectory, process: child, url: "http://127.0.0.1:30080/", httpsPort };
  console.log(`ready after ${seconds(started)}`);

  step("Make an image out of the binary itself");
  await run([agent, "image", "build-self", "--data-dir", dataDirectory], { show: true });

  step("agent apply -f examples/web.yaml");
  const applied = performance.now();
  await kubectl(["apply", "-f", "examples/web.yaml"], { show: true });
  await kubectl(["rollout", "status", "deployment/web"], { show: true });
  console.log(`3 pods ready after ${seconds(applied)}`);
  await kubectl(["get", "pods", "-o", "wide"], { show: true });

  step(`curl ${cluster.url} — all three answer`);
  await showAnswers(cluster.url, 3);

  step("agent apply -f examples/site.yaml — a name with HTTPS");
  await showSite(cluster);

  step("Kill one container with SIGKILL; the kubelet replaces it");
  await killOneContainer();

  step("Scale to 5");
  await kubectl(["scale", "deployment/web", "--replicas=5"], { show: true });
  await kubectl(["rollout", "status", "deployment/web"], { show: true });
  await showAnswers(cluster.url, 5);

  step("Roll out version 2 while requests go on");
  const manifest = readFileSync("examples/web.yaml", "utf8")
    .replace('value: "1"', 'value: "2"')
    .replace("replicas: 3", "replicas: 5");
  await withRequestLoop(cluster.url, async () => {
    await kubectl(["apply", "-f", "-"], { show: true, stdin: manifest });
    await kubectl(["rollout", "status", "deployment/web"], { show: true });
  });

  step("Roll back");
  await withRequestLoop(cluster.url, async () => {
    await kubectl(["rollout", "undo", "deployment/web"], { show: true });
    await kubectl(["rollout", "status", "deployment/web"], { show: true });
  });
  await kubectl(["rollout", "history", "deployment/web"], { show: true });
  await kubectl(["get", "pods,deployments,services"], { show: true });
}

function step(title: string): void {
  console.log(`\n${paint("1;36", `▶ ${title}`)}`);
}

function seconds(since: number): string {
  return `${((performance.now() - since) / 1000).toFixed(2)} s`;
}

interface RunOptions {
  readonly show?: boolean;
  readonly stdin?: string;
}

async function run(command: readonly string[], options: RunOptions = {}): Promise<string> {
  const child = Bun.spawn([...command], {
    stdin: options.stdin === undefined ? "ignore" : new Blob([options.stdin]),
    stdout: "pipe",
    stderr: "inherit",
  });
  commands.add(child);
  const decoder = new TextDecoder();
  let text = "";
  for await (const chunk of child.stdout) {
    if (options.show) process.stdout.write(chunk);
    text += decoder.decode(chunk, { stream: true });
  }
  const code = await child.exited;
  commands.delete(child);
  if (code !== 0) throw new Error(`${command.map((word) => word.split("/").at(-1)).join(" ")}: exit code ${code}`);
  return text;
}

function kubectl(args: readonly string[], options: RunOptions = {}): Promise<string> {
  const [verb = "", ...rest] = args;
  const config = ["--kubeconfig", join(dataDirectory ?? "", "admin.kubeconfig")];
  const words = verb === "rollout" ? [verb, rest[0] ?? "", ...config, ...rest.slice(1)] : [verb, ...config, ...rest];
  return run([agent, ...words], options);
}

function logOf(directory: string): string {
  return `${directory}.log`;
}

/** Prints the output of the agent until it is ready. */
async function printUntilReady(child: Bun.Subprocess, log: string): Promise<void> {
  let printed = 0;
  for (let isReady = false; !isReady; await Bun.sleep(20)) {
    const hasEnded = child.exitCode !== null;
    const text = readFileSync(log, "utf8");
    process.stdout.write(text.slice(printed));
    printed = text.length;
    isReady = text.includes("kubectl get nodes");
    if (hasEnded && !isReady) throw new Error(`agent up ended with exit code ${child.exitCode}`);
  }
}

interface Answer {
  readonly pod: string;
  readonly message: string;
  readonly version: string;
}

/** Each request uses a new connection, so that the Service chooses a pod for it. */
async function request(url: string): Promise<Answer> {
  const response = await fetch(url, {
    headers: { Connection: "close" },
    keepalive: false,
    signal: AbortSignal.timeout(5000),
  });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return (await response.json()) as Answer;
}

async function showAnswers(url: string, pods: number): Promise<void> {
  const seen = new Map<string, { answer: Answer; count: number }>();
  for (let i = 0; i < pods * 60 && seen.size < pods; i += 1) {
    const answer = await request(url);
    const entry = seen.get(answer.pod) ?? { answer, count: 0 };
    entry.count += 1;
    seen.set(answer.pod, entry);
  }
  for (const { answer, count } of seen.values())
    console.log(`${String(count).padStart(4)} × ${JSON.stringify(answer)}`);
  if (seen.size < pods) throw new Error(`only ${seen.size} of ${pods} pods answered`);
}

async function showSite({ httpsPort }: Cluster): Promise<void> {
  await kubectl(["apply", "-f", "examples/site.yaml"], { show: true });
  const began = performance.now();
  for (;;) {
    const answer = await httpsGet(httpsPort, await ingressAuthority()).catch((error: Error) => error);
    if (typeof answer === "string") {
      console.log(`https://${siteHost}/ → ${answer}`);
      return;
    }
    if (performance.now() - began > 60_000) throw answer;
    await Bun.sleep(200);
  }
}

/** The cluster signs the certificate, and this Secret has its authority. Empty at first. */
async function ingressAuthority(): Promise<string> {
  const list = JSON.parse(await kubectl(["get", "secrets", "-n", "kube-system", "-o", "json"])) as {
    readonly items: readonly { readonly metadata: { readonly name: string }; readonly data?: Record<string, string> }[];
  };
  const secret = list.items.find(({ metadata }) => metadata.name === "kubun-ingress-ca");
  return Buffer.from(secret?.data?.["tls.crt"] ?? "", "base64").toString();
}

/** As `curl --cacert` does with `--resolve`. */
async function httpsGet(port: number, ca: string): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const options = {
    host: "127.0.0.1",
    port,
    ca,
    servername: siteHost,
    headers: { host: siteHost },
    agent: false as const,
  };
  const sent = httpsRequest(options, (response) => {
    response.setEncoding("utf8");
    response.on("data", (text: string) => {
      if (response.statusCode === 200) resolve(text.trim());
      else reject(new Error(`HTTP ${response.statusCode}: ${text}`));
    });
  });
  sent.on("error", reject);
  sent.end();
  return promise;
}

function freePort(): number {
  const listener = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: () => undefined } });
  listener.stop(true);
  return listener.port;
}

interface PodView {
  readonly metadata: { readonly name: string; readonly uid: string };
  readonly status: {
    readonly containerStatuses?: readonly { readonly restartCount: number; readonly ready: boolean }[];
  };
}

async function killOneContainer(): Promise<void> {
  const list = JSON.parse(await kubectl(["get", "pods", "-l", "app=web", "-o", "json"])) as { items: PodView[] };
  const victim = list.items[0];
  if (!victim) throw new Error("no pod to kill");
  const pid = findProcess(victim.metadata.uid);
  console.log(`kill -9 ${pid}   (the server in ${victim.metadata.name})`);
  const killed = performance.now();
  process.kill(pid, "SIGKILL");
  for (;;) {
    const pod = JSON.parse(await kubectl(["get", "pod", victim.metadata.name, "-o", "json"])) as PodView;
    const status = pod.status.containerStatuses?.[0];
    if (status && status.restartCount > 0 && status.ready) break;
    if (performance.now() - killed > 60_000) throw new Error("the container was not replaced within a minute");
  }
  console.log(`replaced and ready after ${seconds(killed)}`);
  await kubectl(["get", "pods"], { show: true });
}

/** The process `agent hello` in the cgroup of the pod. */
function findProcess(podUid: string): number {
  for (const entry of readdirSync("/proc")) {
    if (!/^\d+$/.test(entry)) continue;
    try {
      const inPod = readFileSync(`/proc/${entry}/cgroup`, "utf8").includes(podUid);
      if (inPod && readFileSync(`/proc/${entry}/cmdline`, "utf8").split("\0").includes("hello")) return Number(entry);
    } catch {
      continue; // the process has ended meanwhile
    }
  }
  throw new Error(`no process found in the cgroup of pod ${podUid}`);
}

/** Sends requests while `work` runs. None may fail. */
async function withRequestLoop(url: string, work: () => Promise<void>): Promise<void> {
  let running = true;
  const versions = new Map<string, number>();
  const failures: string[] = [];
  const client = async () => {
    while (running) {
      try {
        const { version } = await request(url);
        versions.set(version, (versions.get(version) ?? 0) + 1);
      } catch (error) {
        failures.push(error instanceof Error ? error.message : String(error));
      }
    }
  };
  const clients = [client(), client(), client(), client()];
  try {
    await work();
  } finally {
    running = false;
    await Promise.all(clients);
  }
  const total = [...versions.values()].reduce((sum, count) => sum + count, 0);
  const parts = [...versions].map(([version, count]) => `${count} from version ${version}`).join(", ");
  console.log(`${total} requests answered (${parts}), ${failures.length} failed`);
  if (failures.length > 0) throw new Error(`requests failed during the roll-out: ${failures.slice(0, 3).join("; ")}`);
}

function printHowToGoOn(): void {
  if (!cluster) return;
  const kubeconfig = join(cluster.dataDirectory, "admin.kubeconfig");
  cluster.process.unref();
  console.log(`
The cluster is still running (process ${cluster.process.pid}). Go on with:

  export KUBECONFIG=${kubeconfig}
  kubectl get pods -A              # or: dist/agent get pods -A
  kubectl logs deployment/web
  curl ${cluster.url}

Run an image of your own, at https://app.localhost:${cluster.httpsPort}/:

  docker save app:1 | dist/agent image load -
  dist/agent deploy app --image app:1 --port 8080

End the cluster with:

  kill ${cluster.process.pid} && dist/agent reset --data-dir ${cluster.dataDirectory}

The agent writes to ${logOf(cluster.dataDirectory)}.`);
  process.exit(0);
}

async function end(code: number, message: string): Promise<never> {
  if (stopping) process.exit(code);
  stopping = true;
  console.log(message);
  for (const command of commands) command.kill("SIGKILL");
  if (cluster) {
    cluster.process.kill("SIGTERM");
    await cluster.process.exited;
  }
  if (dataDirectory && existsSync(dataDirectory)) {
    if (existsSync(agent))
      await run([agent, "reset", "--data-dir", dataDirectory]).catch((error: Error) => console.error(error.message));
    rmSync(dataDirectory, { recursive: true, force: true });
    if (code === 1) console.error(readFileSync(logOf(dataDirectory), "utf8").split("\n").slice(-20).join("\n"));
    rmSync(logOf(dataDirectory), { force: true });
  }
  if (code === 0) {
    console.log(`Nothing is left behind. Keep the cluster next time with: ${paint("1", "npm run demo -- --keep")}
It prints the kubeconfig path; stock kubectl works with it.`);
  }
  process.exit(code);
}
