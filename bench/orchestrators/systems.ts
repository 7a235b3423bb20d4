/** Runs the same service on each orchestrator, through its HTTP API. Preparation loads the image, and is not timed. */
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "#test/support/eventually.ts";
import { Client } from "../upstream/client.ts";
import { workloadImage, writeWorkloadImage } from "../upstream/images.ts";
import { cgroupRootOf, nodeAddress } from "../upstream/isolation.ts";
import { prepareSystem, Processes, writeConfig } from "../upstream/systems.ts";
import {
  benchDeploymentsPath,
  deploymentOf,
  healthCheckCommand,
  podSpecWith,
  webServerCommand,
} from "../upstream/workloads.ts";

export interface WebService {
  readonly replicas: number;
  readonly version: number;
  /** An exec check every ten seconds. Nomad ignores it, because its script checks need Consul. */
  readonly hasHealthCheck: boolean;
}

interface Orchestrator {
  start(): Promise<void>;
  /** Creates or updates the service. Rejects while the API is still starting. */
  apply(service: WebService): Promise<void>;
  /** Cleans up what would outlast the run's namespaces. */
  stop(): Promise<void>;
}

export const prepareOrchestrator = { kubun: prepareKubun, swarm: prepareSwarm, nomad: prepareNomad };

/** A rolling update replaces this many containers at a time, without a surge or a pause. */
const updateParallelism = 10;
const dockerSocket = "/run/docker.sock";

async function prepareKubun(directory: string): Promise<Orchestrator> {
  const system = await prepareSystem.kubun(directory);
  let exists = false;
  return {
    start: async () => system.start(),
    async apply({ replicas, version, hasHealthCheck }) {
      const probe = hasHealthCheck ? { livenessProbe: { exec: { command: healthCheckCommand } } } : {};
      const { metadata, spec } = deploymentOf(
        "web",
        replicas,
        podSpecWith({ command: webServerCommand(version), ...probe }),
      );
      const strategy = { rollingUpdate: { maxSurge: 0, maxUnavailable: updateParallelism } };
      using client = new Client(system.kubeconfig);
      if (exists) await client.send("PATCH", `${benchDeploymentsPath}/web`, { spec });
      else await client.send("POST", benchDeploymentsPath, { metadata, spec: { ...spec, strategy } });
      exists = true;
    },
    stop: () => system.stop(),
  };
}

async function prepareSwarm(directory: string): Promise<Orchestrator> {
  const { startDocker, imageId } = await prepareDocker(directory);
  return {
    async start() {
      await startDocker();
      await callDocker("/swarm/init", { ListenAddr: `${nodeAddress}:2377`, AdvertiseAddr: nodeAddress });
    },
    async apply({ replicas, version, hasHealthCheck }) {
      const check = hasHealthCheck ? { Healthcheck: { Test: ["CMD", ...healthCheckCommand], Interval: 10e9 } } : {};
      const [current] = await callDocker<{ Version: { Index: number } }[]>("/services");
      await callDocker(current ? `/services/web/update?version=${current.Version.Index}` : "/services/create", {
        Name: "web",
        // Given the image's name, Swarm would try to pull it for every task.
        TaskTemplate: { ContainerSpec: { Image: imageId, Command: webServerCommand(version), ...check } },
        Mode: { Replicated: { Replicas: replicas } },
        UpdateConfig: { Parallelism: updateParallelism, Order: "stop-first" },
      });
    },
    stop: async () => undefined,
  };
}

/** Does not use `-dev`, which would keep the state only in memory. */
async function prepareNomad(directory: string): Promise<Orchestrator> {
  const { startDocker } = await prepareDocker(directory);
  const config = writeConfig("/etc/nomad-bench.json", {
    data_dir: "/var/lib/nomad",
    bind_addr: nodeAddress,
    disable_update_check: true,
    server: { enabled: true, bootstrap_expect: 1 },
    client: {
      enabled: true,
      cgroup_parent: join(cgroupRootOf(directory), "nomad"),
      options: { "fingerprint.denylist": "env_aws,env_gce,env_azure,env_digitalocean" },
    },
    consul: { auto_advertise: false, server_auto_join: false, client_auto_join: false },
  });
  return {
    async start() {
      await startDocker();
      new Processes([["nomad", "agent", `-config=${config}`]]).start();
    },
    async apply({ replicas, version }) {
      const task = {
        Name: "web",
        Driver: "docker",
        Config: { image: workloadImage, entrypoint: webServerCommand(version) },
        Resources: { CPU: 10, MemoryMB: 32 },
      };
      const update = { MaxParallel: updateParallelism, HealthCheck: "task_states", MinHealthyTime: 0 };
      const group = { Name: "web", Count: replicas, Update: update, EphemeralDisk: { SizeMB: 110 }, Tasks: [task] };
      await call(`http://${nodeAddress}:4646/v1/jobs`, { Job: { ID: "web", TaskGroups: [group] } });
    },
    stop: async () => undefined,
  };
}

/** Loads the image, and stops the daemon again, so that its start is timed like kubun's. */
async function prepareDocker(directory: string) {
  const config = writeConfig("/etc/docker/daemon.json", {
    "cgroup-parent": join(cgroupRootOf(directory), "containers"),
    "exec-opts": ["native.cgroupdriver=cgroupfs"],
  });
  // Use the host's containerd and runc, not those downloaded for upstream Kubernetes.
  const daemon = new Processes([["dockerd", `--config-file=${config}`]], { PATH: process.env.PATH! });
  async function startDocker(): Promise<void> {
    daemon.start();
    await eventually("dockerd responds", () => callDocker("/images/json"), 60_000, 20);
  }
  const archive = join(directory, "image.tar");
  await Promise.all([startDocker(), writeWorkloadImage(archive)]);
  await mustRun(["docker", `--host=unix://${dockerSocket}`, "load", `--input=${archive}`]);
  const { Id: imageId } = await callDocker<{ Id: string }>(`/images/${workloadImage}/json`);
  await daemon.kill("SIGTERM");
  return { startDocker, imageId };
}

const callDocker = <T>(path: string, body?: object) => call<T>(`http://localhost${path}`, body, { unix: dockerSocket });

async function call<T>(url: string, body?: object, options: BunFetchRequestInit = {}): Promise<T> {
  const post = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(url, { ...options, ...(body && post) });
  if (!response.ok) throw new Error(`${url}: ${response.status} ${await response.text()}`);
  return (await response.json()) as T;
}
