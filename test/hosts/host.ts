/** A realistic host with a node and the standard application. */
import type { ClusterCheckResult } from "#features/health/cli/cluster-checks.ts";
import type { StatusReport } from "#features/health/cli/status.ts";
import type { SegmentMachine } from "#lab/chaos/segment.ts";
import { mustRun, type RunResult } from "#scripts/run.ts";
import { busyboxImage, importBusybox } from "../e2e/images.ts";
import { Cluster, run } from "../support/cluster.ts";

const securityContext = { runAsUser: 1000, fsGroup: 1000 };
export const podOf = (name: string, command: string, more: object = {}, volumes: readonly object[] = []) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, labels: { app: name } },
  spec: {
    securityContext,
    terminationGracePeriodSeconds: 0,
    containers: [{ name, image: busyboxImage, command: ["sh", "-c", command], ...more }],
    volumes,
  },
});

/** The application uses DNS, a Service, an Ingress, a volume, and a non-root user. */
const application = [
  {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "web" },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "10Mi" } } },
  },
  podOf(
    "web",
    "echo hello > /data/index.html; exec httpd -f -p 8080 -h /data",
    { volumeMounts: [{ name: "data", mountPath: "/data" }] },
    [{ name: "data", persistentVolumeClaim: { claimName: "web" } }],
  ),
  podOf("client", "exec sleep 100000"),
  {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "web" },
    spec: { type: "NodePort", selector: { app: "web" }, ports: [{ port: 80, targetPort: 8080, nodePort: 30080 }] },
  },
  {
    apiVersion: "networking.k8s.io/v1",
    kind: "Ingress",
    metadata: { name: "web" },
    spec: { defaultBackend: { service: { name: "web", port: { number: 80 } } } },
  },
];

export type Stop = () => Promise<void>;

export class Host implements AsyncDisposable {
  readonly machine: SegmentMachine;
  /** A profile that changes the host's address must update this. */
  address: string;
  /** Environment variables for the agent and all commands. */
  variables: readonly string[] = [];
  /** Flags for the agent's next start. */
  readonly flags: string[];
  /** A prefix for the command that starts the agent. */
  launcher: readonly string[] = [];
  readonly node: Cluster;
  readonly #stack = new AsyncDisposableStack();

  constructor(machine: SegmentMachine, flags: readonly string[] = []) {
    this.machine = machine;
    this.address = machine.address;
    const wrap = (command: readonly string[]) =>
      machine.inside(["env", ...this.variables, ...(command[1] === "up" ? this.launcher : []), ...command]);
    this.flags = ["--node-name", machine.name, "--log-level", "info", ...flags];
    this.node = new Cluster(this.flags, { bind: "0.0.0.0", wrap });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _programs = this.#stack;
    await this.node[Symbol.asyncDispose]();
  }

  /** Runs a script as the host's administrator, and returns its output. */
  sh(script: string): Promise<string> {
    return mustRun(this.machine.inside(["sh", "-ec", script]));
  }

  /** Starts a process that lives as long as the host. Returns a function that stops it early. */
  serve(script: string): Stop {
    const child = Bun.spawn([...this.machine.inside(["sh", "-c", `exec ${script}`])], { stdout: "ignore" });
    const stop = async () => {
      child.kill();
      await child.exited;
    };
    this.#stack.defer(stop);
    return stop;
  }

  async deploy(): Promise<void> {
    await importBusybox(this.node);
    const stdin = JSON.stringify({ apiVersion: "v1", kind: "List", items: application });
    await this.node.must(["apply", "-f", "-"], { stdin });
  }

  inPod(script: string): Promise<string> {
    return this.node.must(["exec", "client", "--", "timeout", "10", "sh", "-ec", script]);
  }

  /** Throws at the first check that fails. `outside` is an external server. */
  async tryApplication(outside: string): Promise<void> {
    const get = (url: string) => [
      "curl",
      "--fail",
      "--silent",
      "--show-error",
      "--noproxy",
      "*",
      "--max-time",
      "3",
      url,
    ];
    const answers = [
      await this.inPod(`wget -qO- http://web; wget -qO- ${outside}; nc -w 3 kubernetes 443 </dev/null`),
      await mustRun(this.machine.inside(get(`http://${this.address}/`))),
      await mustRun(get(`http://${this.address}:30080/`)),
    ].join("");
    if (answers !== "hello\noutside\nhello\nhello\n") throw new Error(`the application answers ${answers}`);
    await this.node.must(["logs", "web"]);
    const authority = ["--cacert", `${this.node.dataDirectory}/pki/ca.crt`];
    await mustRun(this.machine.inside([...get(`https://${this.address}:6443/version`), ...authority]));
  }

  /** Runs an agent command against this host's node. */
  agent(...words: readonly string[]): Promise<RunResult> {
    const { binary, dataDirectory } = this.node;
    return run(this.machine.inside(["env", ...this.variables, binary, ...words, "--data-dir", dataDirectory]));
  }

  async status(): Promise<StatusReport> {
    return JSON.parse((await this.agent("status", "-o", "json")).stdout) as StatusReport;
  }

  async check(...flags: readonly string[]): Promise<readonly ClusterCheckResult[]> {
    const { stdout } = await this.agent("check", "-o", "json", ...flags);
    return (JSON.parse(stdout) as { readonly findings: readonly ClusterCheckResult[] }).findings;
  }
}
