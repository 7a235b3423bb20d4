/** Gives a test its own CNI directories with Debian's reference plugins, and helpers for pods. */
import { existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { Problem } from "#api/problems/index.ts";
import { mustRun } from "#scripts/run.ts";
import { cachedTool } from "#scripts/tools.ts";
import { type DockerDaemon, startDocker } from "../../support/docker.ts";
import { eventually } from "../../support/eventually.ts";
import { testDirectory } from "../../support/test-directory.ts";
import type { Cluster } from "../harness.ts";
import { busyboxImage, busyboxTar } from "../images.ts";

export const configDirectory = "/etc/cni/net.d";
export const pluginDirectory = "/opt/cni/bin";

/** Overlays /etc and /opt in the test's mount namespace, so that the machine's directories stay unchanged. */
export async function installReferencePlugins(): Promise<void> {
  for (const path of ["/etc", "/opt"]) {
    const options = `lowerdir=${path},upperdir=${testDirectory()},workdir=${testDirectory()}`;
    await mustRun(["mount", "-t", "overlay", "-o", options, "overlay", path]);
  }
  for (const path of [configDirectory, pluginDirectory]) {
    mkdirSync(path, { recursive: true });
    await mustRun(["mount", "-t", "tmpfs", "tmpfs", path]);
  }
  const source = dirname(resolve(cachedTool("cni-plugins")!));
  for (const name of readdirSync(source)) symlinkSync(join(source, name), join(pluginDirectory, name));
}

/** Starts a Docker daemon, and makes it the default for the agents of this process. */
export async function startDockerWithBusybox(): Promise<DockerDaemon> {
  const daemon = await startDocker();
  process.env.DOCKER_HOST = daemon.host;
  const archive = join(testDirectory(), "busybox.tar");
  writeFileSync(archive, await busyboxTar());
  await mustRun(["docker", "-H", daemon.host, "import", archive, busyboxImage]);
  return daemon;
}

export const configListOf = (plugins: readonly object[]): string =>
  JSON.stringify({ cniVersion: "1.0.0", name: "test", plugins });

export function writeConfigList(file: string, plugins: readonly object[]): void {
  writeFileSync(join(configDirectory, file), configListOf(plugins));
}

export const chainedPlugins = () => [
  { type: "kubun" },
  { type: "tuning", sysctl: { "net.core.somaxconn": "777" }, dataDir: testDirectory() },
  { type: "bandwidth", capabilities: { bandwidth: true } },
];

/** `dataDir` receives one file per allocated address. */
export const bridgePlugins = (dataDir: string, subnet = "10.42.0.0/24") => [
  {
    type: "bridge",
    bridge: "cni0",
    isDefaultGateway: true,
    hairpinMode: true,
    ipam: { type: "host-local", subnet, dataDir },
  },
  { type: "portmap", capabilities: { portMappings: true } },
];

export const allocatedAddresses = (dataDir: string): readonly string[] =>
  existsSync(join(dataDir, "test")) ? readdirSync(join(dataDir, "test")).filter((name) => name.startsWith("10.")) : [];

/** Returns a pod that serves "hello" on port 8080. */
export const webPod = (name: string, { annotations = {}, hostPort = 0 } = {}) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, labels: { app: name }, annotations },
  spec: {
    terminationGracePeriodSeconds: 0,
    containers: [
      {
        name: "web",
        image: busyboxImage,
        command: ["sh", "-c", "mkdir /www; echo -n hello > /www/index.html; exec httpd -f -p 8080 -h /www"],
        ports: [{ containerPort: 8080, hostPort }],
        readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 1, timeoutSeconds: 30 },
      },
    ],
  },
});

export const apply = (cluster: Cluster, ...items: object[]) =>
  cluster.must(["apply", "-f", "-"], { stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }) });

export const untilReady = (cluster: Cluster, what: string) =>
  cluster.must(["wait", ...what.split(" "), "--for=condition=Ready", "--timeout=150s"]);

export const fetchBodyText = async (url: string, headers: Record<string, string> = {}) =>
  (await fetch(url, { headers, keepalive: false, signal: AbortSignal.timeout(5000) })).text();

async function problemsOf(cluster: Cluster): Promise<readonly Problem[]> {
  const { stdout } = await cluster.cli(["status", "-o", "json"]);
  return (JSON.parse(stdout) as { problems: Problem[] }).problems;
}

export const untilProblem = (cluster: Cluster, code: string): Promise<Problem> =>
  eventually(
    `status reports ${code}`,
    async () => (await problemsOf(cluster)).find((each) => each.code === code),
    150_000,
    500,
  );

export const untilHealthy = (cluster: Cluster) =>
  eventually(
    "status reports nothing",
    async () => {
      const problems = await problemsOf(cluster);
      if (problems.length > 0) throw new Error(JSON.stringify(problems));
      return true;
    },
    150_000,
    500,
  );
