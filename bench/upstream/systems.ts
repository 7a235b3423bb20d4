/** Sets up and starts each system under test. Setup is not timed. */
import { existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { suiteVersion } from "#scripts/conformance/binaries.ts";
import { mustRun, run } from "#scripts/run.ts";
import { parseYamlDocuments } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { agentPath, Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { sandboxImage, writeSandboxImage, writeWorkloadImage } from "./images.ts";
import { cgroupRootOf, nodeAddress, nodeName } from "./isolation.ts";
import { cniPluginDirectory, baselineBinary, binDirectories } from "./binaries.ts";
import type { SystemName } from "./report.ts";

export interface SystemUnderTest {
  /** Admin kubeconfig path. The file may not exist until after `start`. */
  readonly kubeconfig: string;
  start(): void;
  /** Sends SIGKILL to the control plane, and waits for it to exit. */
  killControlPlane(): Promise<void>;
  startControlPlane(): void;
  stop(): Promise<void>;
}

const maxPods = 250;
const dataDirectory = "/var/lib/kubun";
const kubunKubeconfig = join(dataDirectory, "admin.kubeconfig");
const upstreamKubeconfig = "/etc/kubernetes/super-admin.conf";
const environment = { PATH: [...binDirectories, process.env.PATH].join(":") };

export const prepareSystem: Readonly<Record<SystemName, (directory: string) => Promise<SystemUnderTest>>> = {
  kubun: prepareKubun,
  upstream: prepareUpstream,
  baseline: prepareBaseline,
};

export type ControlPlaneName = keyof typeof prepareControlPlane;

/** Control planes for thousands of nodes, without a node of their own. They exit with their PID namespace. */
export const prepareControlPlane = {
  kubun: async () => controlPlaneOf(kubunKubeconfig, [largeAgentCommand]),
  kubunWithEtcd: async () =>
    controlPlaneOf(kubunKubeconfig, [
      ["etcd", "--data-dir=/var/lib/etcd", "--max-request-bytes=4000000", largeEtcdQuota],
      [
        ...largeAgentCommand,
        "--datastore-endpoint",
        "http://127.0.0.1:2379",
        "--etcd-listen",
        "127.0.0.1:7379",
        "--peer-port",
        "7380",
      ],
    ]),
  async upstream() {
    const commands = (await runKubeadm()).map((command) => [...command, ...withoutRateLimits[command[0]!]!]);
    return controlPlaneOf(upstreamKubeconfig, commands);
  },
};

const largeAgentCommand = [
  agentPath,
  "up",
  "--bind",
  "0.0.0.0",
  "--pod-cidr",
  "10.128.0.0/9",
  "--disable",
  "kubelet,proxy,dns,ingress",
];
const largeEtcdQuota = `--quota-backend-bytes=${8 * 2 ** 30}`;
const unlimitedClient = ["--kube-api-qps=10000", "--kube-api-burst=10000"];
const withoutRateLimits: Readonly<Record<string, readonly string[]>> = {
  etcd: [largeEtcdQuota],
  "kube-apiserver": ["--max-requests-inflight=3000", "--max-mutating-requests-inflight=1000"],
  "kube-controller-manager": [...unlimitedClient, "--leader-elect=false"],
  "kube-scheduler": [...unlimitedClient, "--leader-elect=false"],
};

function controlPlaneOf(kubeconfig: string, commands: readonly (readonly string[])[]): SystemUnderTest {
  const processes = new Processes(commands);
  const start = () => processes.start();
  const kill = () => processes.kill("SIGKILL");
  return { kubeconfig, start, startControlPlane: start, killControlPlane: kill, stop: kill };
}

/** The agent's certificate generation is part of the measured startup time. */
async function prepareKubun(directory: string): Promise<SystemUnderTest> {
  await provideImage(join(directory, "image.tar"));
  const agent = new Processes([[agentPath, "up", "--bind", nodeAddress, "--max-pods", String(maxPods)]]);
  return {
    kubeconfig: kubunKubeconfig,
    start: () => agent.start(),
    killControlPlane: () => agent.kill("SIGKILL"),
    startControlPlane: () => agent.start(),
    async stop() {
      await agent.kill("SIGTERM");
      await mustRun([agentPath, "reset", "--yes", "--delete-volumes"]);
    },
  };
}

async function prepareBaseline(): Promise<SystemUnderTest> {
  const times = { nowMs: Date.now(), validDays: 1 };
  const authority = await createCa({ commonName: "baseline", ...times });
  const request = {
    commonName: "baseline",
    ipAddresses: [nodeAddress],
    usages: ["server", "client"],
    ...times,
  } as const;
  const { certificate, key } = await issueCertificate(authority, request);
  const address = `${nodeAddress}:6443`;
  const files = [writeConfig("/var/lib/baseline/crt", certificate), writeConfig("/var/lib/baseline/key", key)];
  const server = new Processes([[baselineBinary, address, ...files, "/var/lib/baseline/log"]]);
  return {
    kubeconfig: writeConfig("/var/lib/baseline/kubeconfig", {
      clusters: [
        { cluster: { server: `https://${address}`, "certificate-authority-data": btoa(authority.certificate) } },
      ],
      users: [{ user: { "client-certificate-data": btoa(certificate), "client-key-data": btoa(key) } }],
    }),
    start: () => server.start(),
    killControlPlane: () => server.kill("SIGKILL"),
    startControlPlane: () => server.start(),
    stop: () => server.kill("SIGKILL"),
  };
}

/** Only a running agent can load images, so a separate agent provides them. */
async function provideImage(archive: string): Promise<void> {
  await using donor = new Cluster();
  await Promise.all([donor.start(), writeWorkloadImage(archive)]);
  await mustRun([agentPath, "image", "load", archive, "--data-dir", donor.dataDirectory]);
  mkdirSync(join(dataDirectory, "runtime"), { recursive: true, mode: 0o700 });
  await mustRun(["cp", "-a", join(donor.dataDirectory, "runtime/images"), join(dataDirectory, "runtime")]);
}

/**
 * This setup favors upstream in three ways: certificates are generated and containerd is started before timing begins,
 * the control plane does not run as static pods, and there is no CoreDNS.
 */
async function prepareUpstream(directory: string): Promise<SystemUnderTest> {
  await startContainerd(directory);
  const controlPlane = new Processes(await runKubeadm());
  const node = new Processes([kubeletCommand(directory), proxyCommand()]);
  return {
    kubeconfig: upstreamKubeconfig,
    start() {
      controlPlane.start();
      node.start();
    },
    killControlPlane: () => controlPlane.kill("SIGKILL"),
    startControlPlane: () => controlPlane.start(),
    stop: async () => undefined,
  };
}

const podRange = "10.244.0.0/16";
const kubeadmConfig = "/etc/kubernetes/kubeadm.yaml";

/** Runs kubeadm to write certificates, kubeconfigs and static pod manifests, and returns the manifests' commands. */
async function runKubeadm(): Promise<readonly (readonly string[])[]> {
  const apiVersion = "kubeadm.k8s.io/v1beta4";
  const documents = [
    { apiVersion, kind: "InitConfiguration", localAPIEndpoint: { advertiseAddress: nodeAddress } },
    { apiVersion, kind: "ClusterConfiguration", kubernetesVersion: suiteVersion },
  ];
  writeConfig(kubeadmConfig, documents.map((document) => JSON.stringify(document)).join("\n---\n"));
  const kubeadm = (words: string) =>
    mustRun(["kubeadm", ...words.split(" "), "--config", kubeadmConfig], { env: environment });
  for (const phase of ["certs all", "kubeconfig all", "etcd local", "control-plane all"])
    await kubeadm(`init phase ${phase}`);
  writeConfig("/etc/kubernetes/proxy.conf", await kubeadm("kubeconfig user --client-name system:kube-proxy"));
  return ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"].map((name) => {
    const [pod] = parseYamlDocuments(readFileSync(`/etc/kubernetes/manifests/${name}.yaml`, "utf8")) as Pod[];
    return pod!.spec.containers[0]!.command!;
  });
}

function kubeletCommand(directory: string): readonly string[] {
  const config = writeConfig("/var/lib/kubelet/config.json", {
    apiVersion: "kubelet.config.k8s.io/v1beta1",
    kind: "KubeletConfiguration",
    authentication: { x509: { clientCAFile: "/etc/kubernetes/pki/ca.crt" } },
    clusterDNS: ["10.96.0.10"],
    clusterDomain: "cluster.local",
    maxPods,
    cgroupRoot: cgroupRootOf(directory),
    cgroupDriver: "cgroupfs",
    failCgroupV1: false,
    failSwapOn: false,
  });
  return ["kubelet", `--config=${config}`, "--kubeconfig=/etc/kubernetes/kubelet.conf", `--node-ip=${nodeAddress}`];
}

function proxyCommand(): readonly string[] {
  // The conntrack table size is a host-wide setting, so leave it unchanged.
  const flags = [`--cluster-cidr=${podRange}`, `--hostname-override=${nodeName}`, "--conntrack-max-per-core=0"];
  return ["kube-proxy", "--kubeconfig=/etc/kubernetes/proxy.conf", ...flags];
}

async function startContainerd(directory: string): Promise<void> {
  const ipam = { type: "host-local", subnet: podRange, routes: [{ dst: "0.0.0.0/0" }] };
  writeConfig("/etc/cni/net.d/00-bench.conflist", {
    cniVersion: "1.0.0",
    name: "bench",
    plugins: [
      { type: "bridge", bridge: "cni0", isGateway: true, ipam },
      { type: "portmap", capabilities: { portMappings: true } },
    ],
  });
  const config = `version = 3
    disabled_plugins = ["io.containerd.internal.v1.opt"]
    [plugins."io.containerd.cri.v1.images".pinned_images]
    sandbox = "${sandboxImage}"
    [plugins."io.containerd.cri.v1.runtime"]
    restrict_oom_score_adj = true
    disable_apparmor = true
    [plugins."io.containerd.cri.v1.runtime".cni]
    bin_dirs = ["${cniPluginDirectory}"]
    [plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc.options]
    SystemdCgroup = false`;
  new Processes([["containerd", "--config", writeConfig("/etc/containerd/config.toml", config)]]).start();
  const ctr = ["ctr", "--namespace", "k8s.io"];
  await eventually(
    "containerd answers",
    async () =>
      existsSync("/run/containerd/containerd.sock") &&
      (await run([...ctr, "version"], { env: environment })).code === 0,
  );
  for (const writeImage of [writeSandboxImage, writeWorkloadImage]) {
    await writeImage(join(directory, "image.tar"));
    await mustRun([...ctr, "images", "import", "--local", join(directory, "image.tar")], { env: environment });
  }
}

export function writeConfig(path: string, content: string | object): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content));
  return path;
}

/** Processes that start and stop together. Each logs to /var/log/<name>.log. */
export class Processes {
  readonly #commands: readonly (readonly string[])[];
  readonly #env: typeof environment;
  #running: Bun.Subprocess[] = [];

  constructor(commands: readonly (readonly string[])[], env = environment) {
    this.#commands = commands;
    this.#env = env;
  }

  start(): void {
    this.#running = this.#commands.map((command) => {
      const log = openSync(`/var/log/${basename(command[0]!)}.log`, "a");
      return Bun.spawn([...command], { stdio: ["ignore", log, log], env: this.#env });
    });
  }

  async kill(signal: NodeJS.Signals): Promise<void> {
    for (const child of this.#running) child.kill(signal);
    await Promise.all(this.#running.map((child) => child.exited));
  }
}
