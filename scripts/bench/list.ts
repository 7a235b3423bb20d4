/** The benchmarks, with their goals and the figures to display, in the order of bench/RESULTS.md. */
import { drawScaleChart } from "../../bench/scale/chart.ts";
import { formatComparisonTables, type ComparisonReport } from "../../bench/upstream/report.ts";
import type { BenchmarkGoal, ResultPathsByTitle, ResultTable } from "./result-tables.ts";

export interface Benchmark {
  /** The argument of `npm run bench --`. */
  readonly name: string;
  readonly title: string;
  /** Markdown that explains the setup and how to read the figures. */
  readonly about: string;
  /** Whether `--headline` runs it. */
  readonly isHeadline?: true;
  /** Arguments for `agent bench`. If unset, the benchmark is the script `bench/NAME.ts`. */
  readonly agentBench?: readonly string[];
  /** The script accepts `--record` and saves its own recording. All other benchmarks are run with `-o json`. */
  readonly recordsItself?: true;
  /** JSON fields that are not recorded, such as long lists of samples. */
  readonly omitted?: readonly string[];
  readonly goals?: readonly BenchmarkGoal[];
  /** Figures that are displayed but have no goal. */
  readonly measurements?: ResultPathsByTitle;
  readonly tables?: readonly ResultTable[];
  /** Renders the figures as Markdown, for a benchmark with a custom layout. */
  readonly format?: (results: unknown) => string;
  /** An SVG file that is redrawn with each recording. */
  readonly chart?: { readonly path: string; readonly draw: (results: unknown) => string };
}

export const benchmarkCommandOf = ({ name, agentBench }: Benchmark): readonly string[] =>
  agentBench ? ["dist/agent", "bench", ...agentBench] : ["bun", `bench/${name}.ts`];

const overUpstreamFloor = (workload: string, atLeast: number): BenchmarkGoal => ({
  title: `${workload}, × upstream's threshold`,
  metric: [{ workload }, "podsPerSecond"],
  over: [{ workload }, "upstreamFloorPodsPerSecond"],
  atLeast,
});

const inProcessOverEtcd = (title: string, name: string) => ({
  title: `${title} in-process, × etcd`,
  metric: ["inProcess", name],
  over: ["etcd", name],
});

const ingressOver = (proxy: string, workload: string, field: "rate" | "p99Ms") => ({
  title: `${workload}, ${field === "rate" ? "rate" : "p99 latency"}, × ${proxy}`,
  metric: ["rows", { workload, proxy: "kubun" }, field],
  over: ["rows", { workload, proxy }, field],
});

/** The goal applies to the worst round. */
const failoverGoal = (metric: string, atMost: number): BenchmarkGoal => ({
  title: metric,
  metric: [{ build: "now", metric }, "max"],
  atMost,
});

const leadInUse = (title: string, field: string): BenchmarkGoal => ({
  title: `${title}, lead over upstream`,
  metric: ["systems", { system: "upstream" }, field],
  over: ["systems", { system: "kubun" }, field],
  atLeast: 10,
});

const leadOverPeers = (title: string, unit: string, atLeast: number): BenchmarkGoal => ({
  title: `${title}, lead over the better peer`,
  metric: ["rows", { metric: `${title}, ${unit}` }, "lead"],
  atLeast,
});

export const benchmarks: readonly Benchmark[] = [
  {
    name: "upstream",
    title: "Compared with upstream Kubernetes",
    isHeadline: true,
    about:
      "Each cell shows the median of the rounds, with the minimum and maximum in parentheses. The **baseline** is an ideal server that only handles TLS, returns a fixed response, and syncs once per batch of writes. kubun's lead is how many times faster or smaller it is than upstream. The goal is a lead of 5 × or 70 % of the baseline's speed, without losing a round to upstream. [Decision 0065](../docs/decisions/0065-beside-upstream.md) describes the setup.",
    format: (results) => formatComparisonTables(results as ComparisonReport),
    recordsItself: true,
  },
  {
    name: "in-use",
    title: "A cluster in use",
    isHeadline: true,
    about:
      "One node runs 50 pods with probes and logs, 120 watched CRDs, ten leader election Leases, a CronJob and metrics scrapes for 20 minutes. Only kubun also serves Ingress requests. The figures exclude the containers' own memory, CPU time and logs. [The benchmark's description](../docs/internals/benchmarks.md#a-cluster-in-use) has the details.",
    goals: [
      leadInUse("memory", "memoryMegabytes"),
      leadInUse("CPU", "cpuPercent"),
      leadInUse("disk writes", "megabytesPerDay"),
    ],
    tables: [
      {
        list: ["systems"],
        columns: {
          system: "system",
          memoryMegabytes: "memory, MB",
          cpuPercent: "CPU, % of a core",
          megabytesPerDay: "disk writes, MB per day",
        },
      },
      { list: ["files"], columns: { system: "system", file: "file in /var/lib", megabytesPerDay: "MB per day" } },
    ],
  },
  {
    name: "orchestrators",
    title: "Compared with Docker Swarm and Nomad",
    isHeadline: true,
    about:
      "One node runs web servers that log a line a second. Each has an exec health check, except on Nomad. The figures come from one round, and exclude the containers' own memory and CPU time. [The benchmark's description](../docs/internals/benchmarks.md#swarm-and-nomad) has the details.",
    goals: [
      leadOverPeers("start → first container", "s", 2),
      leadOverPeers("scale to 50 containers", "s", 2),
      leadOverPeers("rolling update", "s", 2),
      leadOverPeers("memory with 1 container", "MB", 1.5),
      leadOverPeers("memory with 50 containers", "MB", 2),
      leadOverPeers("CPU with 1 container", "% of a core", 1.5),
      leadOverPeers("CPU with 50 containers", "% of a core", 2),
    ],
    tables: [
      { list: ["rows"], columns: { metric: "measurement", kubun: "kubun", swarm: "Swarm", nomad: "Nomad" } },
      { list: ["versions"], columns: { system: "peer", version: "version" } },
    ],
  },
  {
    name: "node",
    title: "Single node",
    about:
      "Runs the compiled binary with real containers. The pods run `agent hello`, so pod startup includes Bun's startup time.",
    measurements: {
      "binary size, MB": "binaryMegabytes",
    },
    goals: [
      { title: "process start → `/readyz`, ms", metric: ["execToReadyzP50Ms"], atMost: 500 },
      { title: "process start → `/readyz` with `--api-only`, ms", metric: ["execToReadyzApiOnlyP50Ms"], atMost: 300 },
      { title: "process start → first pod Running, ms", metric: ["execToFirstPodRunningP50Ms"], atMost: 1_500 },
      { title: "pod create → Running, p50, ms", metric: ["podCreateToRunning1P50Ms"], atMost: 60 },
      { title: "pod create → Running, 8 at a time, p50, ms", metric: ["podCreateToRunning8P50Ms"], atMost: 250 },
      { title: "Deployment of 100 pods → ready, ms", metric: ["deployment100ReadyMs"], atMost: 3_000 },
      { title: "idle memory, MB", metric: ["idleMemoryMegabytes"], atMost: 150 },
      { title: "idle CPU, % of a core", metric: ["idleCpuPercent"], atMost: 1 },
    ],
  },
  {
    name: "arm64",
    title: "arm64",
    about:
      "Both binaries run in QEMU VMs with one core. Memory is the anonymous memory of a single-node cluster, a minute after it is installed.",
    measurements: { "idle memory on x86-64, MB": "x64Megabytes", "idle memory on arm64, MB": "arm64Megabytes" },
    goals: [
      { title: "idle memory, × x86-64", metric: ["arm64Megabytes"], over: ["x64Megabytes"], atMost: 1.25 },
      { title: "failed runs of the demo on arm64", metric: ["failedDemos"], atMost: 0 },
    ],
  },
  {
    name: "idle",
    title: "Idle cluster",
    about:
      "Each node has its own ext4 file system, and writes are counted at the block device for five minutes. That misses less frequent writes: over 20 minutes, the daily figures are about twice as high. Memory is the anonymous memory of all of a node's processes.",
    measurements: {
      "CPU, single node, % of a core": [{ node: "alone" }, "percentOfACore"],
      "CPU, leader of three servers, % of a core": [{ node: "leader" }, "percentOfACore"],
      "memory, single node, MB": [{ node: "alone" }, "anonymousMegabytes"],
      "memory, leader of three servers, MB": [{ node: "leader" }, "anonymousMegabytes"],
      "disk writes, follower, MB per day": [{ node: "follower" }, "megabytesADay"],
    },
    goals: [
      { title: "disk syncs per minute, single node", metric: [{ node: "alone" }, "syncsAMinute"], atMost: 6 },
      {
        title: "disk syncs per minute, leader of three servers",
        metric: [{ node: "leader" }, "syncsAMinute"],
        atMost: 10,
      },
      { title: "disk writes, single node, MB per day", metric: [{ node: "alone" }, "megabytesADay"], atMost: 120 },
      { title: "memory, worker, MB", metric: [{ node: "worker" }, "anonymousMegabytes"], atMost: 70 },
    ],
  },
  {
    name: "churn",
    title: "Memory under everyday load",
    about:
      "Three servers run ten pods. Every minute, there is a rollout, two CronJobs run, and a namespace is created and deleted. Memory is the anonymous memory of all of a node's processes.",
    goals: [
      { title: "peak memory, leader, MB", metric: ["leaderMaxMegabytes"], atMost: 200 },
      { title: "peak memory, follower, MB", metric: ["followerMaxMegabytes"], atMost: 150 },
      { title: "leader's memory growth in the last hour, MB", metric: ["growthInTheLastHourMegabytes"], atMost: 5 },
    ],
  },
  {
    name: "burst",
    title: "Memory after a burst",
    about:
      "10,000 pods are created on three servers, and then deleted. Memory is the anonymous memory of all of a node's processes.",
    measurements: {
      "leader before the burst, MB": ["rows", { when: "before" }, "leaderMegabytes"],
      "leader with 10,000 pods, MB": ["rows", { when: "with the pods" }, "leaderMegabytes"],
    },
    goals: [{ title: "memory still retained after ten minutes, MB", metric: ["keptMegabytes"], atMost: 30 }],
  },
  {
    name: "runtime",
    title: "Container runtime",
    about: "Measures the embedded runtime without the API server and kubelet.",
    measurements: {
      "start a pod, p50, ms": "podP50Ms",
      "start a pod, p99, ms": "podP99Ms",
      "pods started per second, 8 at a time": "podsPerSecondAt8",
      "remove a pod, p50, ms": "removeP50Ms",
      "exec, p50, ms": "execP50Ms",
      "for comparison: `crun run` of `true`, p50, ms": "crunRunTrueP50Ms",
    },
  },
  {
    name: "leaks",
    title: "Resource leaks",
    about:
      "Starts and deletes pods on a node whose processes are killed repeatedly. The benchmark fails if anything leaks.",
    measurements: {
      pods: "pods",
      "processes killed": "kills",
      "leaked processes": "processesLeft",
      "leaked mounts": "mountsLeft",
      "leaked cgroups": "cgroupsLeft",
      "leaked IP addresses": "addressesLeft",
    },
  },
  {
    name: "reboot",
    title: "A reboot beside a crash",
    about:
      "The leader of three nodes goes down under systemd. It runs one of two replicas of one application, and the only replica of another. Each gets 20 requests a second, and exits on SIGTERM at once.",
    goals: [
      { title: "shutdown, s", metric: ["shutdownSeconds"], atMost: 5 },
      { title: "reboot: failed requests with two replicas", metric: ["rebootFailedRequests"], atMost: 0 },
      { title: "reboot: outage of a single replica, s", metric: ["rebootOutageSeconds"], atMost: 5 },
    ],
    measurements: {
      "crash: failed requests with two replicas": "crashFailedRequests",
      "crash: outage of a single replica, s": "crashOutageSeconds",
    },
  },
  {
    name: "outages",
    title: "Failing registries and a full disk",
    about:
      "Twelve registries each fail in a different way, and the disk fills up in every second round. All pods must recover without intervention.",
    measurements: {
      "failed checks": "problems",
      "slowest recovery from a registry outage, s": "registryRecoverySecondsMax",
      "slowest recovery from a full disk, s": "diskRecoverySecondsMax",
    },
  },
  {
    name: "compose",
    title: "Compared with Docker Compose",
    about:
      "Times twenty projects that use PostgreSQL, Redis, nginx and PHP, from `up` until all services are healthy. The benchmark fails unless every probe returns the same result on both systems.",
    measurements: {
      "median speedup over Docker Compose": "medianLead",
    },
    tables: [
      {
        list: ["rows"],
        columns: { project: "project", dockerMs: "Docker Compose, ms", kubunMs: "kubun, ms", lead: "speedup" },
      },
    ],
    goals: [{ title: "smallest speedup over Docker Compose", metric: ["leastLead"], atLeast: 1 }],
  },
  {
    name: "monitoring",
    title: "Cost of the metrics history and the timeline",
    about:
      "Runs two single-node clusters with 50 mostly idle pods and an Ingress at the same time, one with `--disable monitoring`. Writes are counted at the block device. The chart's time is that of its API request, for five workloads and a route.",
    measurements: {
      "memory without monitoring, MB": ["megabytes", "off"],
      "a week's chart, p50, ms": ["weekChartMs", "p50"],
    },
    goals: [
      { title: "added memory, MB", metric: ["megabytes", "added"], atMost: 10 },
      { title: "added CPU, % of a core", metric: ["percentOfACore", "added"], atMost: 0.3 },
      { title: "added writes, MB a day", metric: ["megabytesADay", "added"], atMost: 30 },
      { title: "a week's chart, slowest, ms", metric: ["weekChartMs", "max"], atMost: 300 },
    ],
  },
  {
    name: "rollback",
    title: "Rollback under load",
    about:
      "Times `agent compose rollback` for a service with two replicas and a health check, while a client sends requests to its published port. The time includes the application's own start and stop.",
    measurements: { "rollback, p50, ms": "rollbackP50Ms", "requests sent": "requests" },
    goals: [
      { title: "slowest rollback, ms", metric: ["rollbackMaxMs"], atMost: 2000 },
      { title: "failed requests", metric: ["failedRequests"], atMost: 0 },
      { title: "pods replaced by an unchanged `up`", metric: ["podsReplacedByUnchangedUp"], atMost: 0 },
    ],
  },
  {
    name: "log-search",
    title: "Searching retained logs",
    about:
      "Times `agent logs --history --grep` on 1 GB of archived access logs, beside `zstdcat | grep -E` on the same files. It then starts pods and times a readiness probe, with and without searches running.",
    measurements: {
      "search for a word, ms": "wordMs",
      "search for a regular expression, ms": "regexMs",
      "pod start without searches, p50, ms": "idlePodStartMs",
      "pod start during searches, p50, ms": "busyPodStartMs",
    },
    goals: [
      { title: "search for a word, relative to grep", metric: ["wordRatio"], atMost: 2 },
      { title: "search for a regular expression, relative to grep", metric: ["regexRatio"], atMost: 2 },
      { title: "added delay of a pod start, p50, ms", metric: ["podStartDelayMs"], atMost: 50 },
      { title: "added delay of the latest probe, ms", metric: ["probeDelayMs"], atMost: 50 },
    ],
  },
  {
    name: "push",
    title: "Image push after a small change",
    about:
      "The image contains 1 GB of random data, and a 1 MB top layer that changes. Docker pushes it alternately to kubun and to Debian's docker-registry. kubun uses TLS and RBAC, and responds once pods can run the image. docker-registry uses plain HTTP, and only stores the layer.",
    measurements: {
      "`docker push` to kubun, p50, ms": "kubunPushP50Ms",
      "`docker push` to docker-registry, p50, ms": "registryPushP50Ms",
      "first push to kubun, ms": "kubunPushFirstMs",
      "first push to docker-registry, ms": "registryPushFirstMs",
    },
    goals: [
      { title: "`docker push`, slowest, ms", metric: ["kubunPushMaxMs"], atMost: 2_000 },
      { title: "`agent image load`, slowest, ms", metric: ["loadMaxMs"], atMost: 2_000 },
    ],
  },
  {
    name: "pull",
    title: "Image pull",
    isHeadline: true,
    about:
      "Pulls and unpacks one gzipped layer with Debian's PostgreSQL, Redis, nginx and PHP from a registry on the same machine.",
    goals: [{ title: "pull time, × containerd", metric: ["kubunP50Ms"], over: ["containerdP50Ms"], atMost: 1 }],
    measurements: {
      "unpacked size, MB": "unpackedMegabytes",
      "kubun, median, ms": "kubunP50Ms",
      "kubun, fastest, ms": "kubunMinMs",
      "kubun, slowest, ms": "kubunMaxMs",
      "containerd, median, ms": "containerdP50Ms",
      "containerd, fastest, ms": "containerdMinMs",
      "containerd, slowest, ms": "containerdMaxMs",
    },
  },
  {
    name: "failover",
    title: "A dead node",
    isHeadline: true,
    about:
      "One of three nodes loses its cable under 200 requests a second, each on a new connection. `earlier` is a build without outlier detection, which waits for the node controller.",
    goals: [
      ...["leader", "follower"].flatMap((role) => [
        failoverGoal(`${role}: ClusterIP uses the dead node, ms`, 1_000),
        failoverGoal(`${role}: NodePort uses the dead node, ms`, 1_000),
        failoverGoal(`${role}: failed Ingress requests`, 0),
      ]),
      failoverGoal("load balancer address moves, ms", 2_000),
    ],
    tables: [{ list: [], columns: { build: "build", metric: "figure", median: "median", min: "min", max: "max" } }],
  },
  {
    name: "api-failover",
    title: "API failover",
    about:
      "The server that a client uses loses power. kubectl uses the floating API address, and the built-in commands use a kubeconfig that points to the dead server. Each figure runs from the power cut to the end of the first successful command.",
    goals: ["kubectl", "agent"].map((client) => ({
      title: `${client} works again, ms`,
      metric: [{ client }, "max"],
      atMost: 3_000,
    })),
    tables: [{ list: [], columns: { client: "client", median: "median, ms", max: "slowest, ms" } }],
  },
  {
    name: "lossy-links",
    title: "Lossy links",
    about:
      "Three healthy nodes serve 200 requests a second for 15 minutes, with saturated CPUs, 1.5% packet loss and 100 ms of delay. `earlier` is a build without outlier detection. An address conflict is an ARP probe for the load balancer address that two nodes answered.",
    goals: [
      { title: "failed requests, minus the earlier build's", metric: ["additionalFailures"], atMost: 0 },
      { title: "address conflicts", metric: ["rows", { build: "now" }, "addressConflicts"], atMost: 0 },
    ],
    tables: [
      {
        list: ["rows"],
        columns: {
          build: "build",
          requests: "requests",
          failedRequests: "failed requests",
          ejections: "ejections",
          answeredProbes: "answered ARP probes",
          addressConflicts: "address conflicts",
        },
      },
    ],
  },
  {
    name: "sites",
    title: "A worker behind NAT",
    about:
      "`kubectl exec` reads alternately from a pod on a directly reachable worker and from a pod on a worker behind NAT. All nodes share the same CPUs, so the ratio shows the tunnel's overhead, not the speed of a network link. The idle worker runs with `--remote`, in a cluster with three servers, a pod and an Ingress. Its traffic includes all packet headers.",
    measurements: {
      "traffic received by an idle remote worker, MB per day": "idleReceivedMegabytesPerDay",
    },
    goals: [
      {
        title: "exec throughput through the tunnel, × direct",
        metric: ["execTunnelMegabytesPerSecond"],
        over: ["execDirectMegabytesPerSecond"],
        atLeast: 0.7,
      },
      { title: "traffic sent by an idle remote worker, MB per day", metric: ["idleSentMegabytesPerDay"], atMost: 50 },
      { title: "server memory for 1,000 tunnels, MB", metric: ["thousandTunnelsMegabytes"], atMost: 100 },
    ],
  },
  {
    name: "library",
    title: "In-process test cluster",
    about: "Node.js starts and stops 100 three-node clusters with `@kubun/cluster`.",
    measurements: {
      "first start, including the import, ms": "firstStartMs",
    },
    goals: [
      { title: "subsequent starts, median, ms", metric: ["startP50Ms"], atMost: 300 },
      { title: "heap growth after 100 clusters, MB", metric: ["heapGrowthMegabytes"], atMost: 20 },
    ],
  },
  {
    name: "playground",
    title: "Playground",
    about:
      "Chromium renders without a GPU, and starts with an empty cache. Frame rates are measured with 200 pods. With `--minutes 60`, the benchmark also tracks a busy tab's memory for an hour.",
    goals: [
      { title: "gzipped scripts, kB", metric: ["scriptKilobytes"], atMost: 1_500 },
      { title: "page load → three nodes ready, median, ms", metric: ["startP50Ms"], atMost: 2_000 },
      { title: "frames per second", metric: ["framesPerSecond"], atLeast: 59.5 },
      { title: "frames per second while all pods are replaced", metric: ["framesPerSecondInRollOut"], atLeast: 59.5 },
    ],
  },
  {
    name: "volumes",
    title: "Volume snapshots and moves",
    about:
      "The 2 GB volume contains 10,000 small files and one 1 GB file, and its pod writes to both kinds. Both nodes share one disk.",
    measurements: {
      "total time for a snapshot, ms": "snapshotMaxMs",
      "total time for a move, ms": "moveMaxMs",
    },
    goals: [
      { title: "pod freeze during a snapshot, ms", metric: ["freezeMaxMs"], atMost: 1_000 },
      { title: "downtime during a move, ms", metric: ["moveInterruptionMaxMs"], atMost: 5_000 },
    ],
  },
  {
    name: "backup",
    title: "Backups compared with plain restic",
    about:
      "The 2 GB volume contains 10,000 files of random data. Memory is measured on the agent that uses the most, and excludes restic.",
    measurements: {
      "first backup, ms": "firstMs",
      "first backup with plain restic, ms": "resticFirstMs",
      "second backup without changes, ms": "secondMs",
      "second backup with plain restic, ms": "resticSecondMs",
    },
    goals: [
      { title: "first backup time, × plain restic", metric: ["firstRatio"], atMost: 1.2 },
      { title: "first backup time under write load, × plain restic", metric: ["busyFirstRatio"], atMost: 1.2 },
      { title: "additional memory, MB", metric: ["extraMegabytesOfOneNode"], atMost: 50 },
    ],
  },
  {
    name: "snapshots",
    title: "Snapshots of running databases",
    about:
      "Starts PostgreSQL and SQLite from each snapshot, and checks their data. The benchmark fails if a database is corrupt.",
    measurements: {
      rounds: "rounds",
      "corrupt snapshots": "damaged",
      "longest pod freeze, ms": "freezeMaxMs",
    },
  },
  {
    name: "store",
    title: "Store compared with etcd",
    about:
      "Both stores run three members on one disk, sync every write, and use the same gRPC client. “× etcd” is kubun's figure divided by etcd's. In-process clients run in the leader's process instead of connecting over gRPC.",
    measurements: {
      "puts per second, 64 clients": ["kubun", "put64ClientsPerSecond"],
      "etcd: puts per second, 64 clients": ["etcd", "put64ClientsPerSecond"],
      "etcd: leader killed → next write, p50, ms": ["etcd", "killedLeaderP50Ms"],
      "leader hangs → next write, p50, ms": ["kubun", "stoppedLeaderP50Ms"],
      "etcd: leader hangs → next write, p50, ms": ["etcd", "stoppedLeaderP50Ms"],
      "memory with a million keys, MB": ["kubun", "millionKeysMegabytes"],
      "etcd: memory with a million keys, MB": ["etcd", "millionKeysMegabytes"],
    },
    omitted: ["machine"],
    goals: [
      { title: "put throughput, 1 client, × etcd", metric: ["ratio", "put1ClientsPerSecond"], atLeast: 1.5 },
      { title: "put throughput, 64 clients, × etcd", metric: ["ratio", "put64ClientsPerSecond"], atLeast: 1.2 },
      { title: "put throughput, 1,000 clients, × etcd", metric: ["ratio", "put1000ClientsPerSecond"], atLeast: 1.2 },
      { ...inProcessOverEtcd("put throughput, 64 clients", "put64ClientsPerSecond"), atLeast: 5 },
      { ...inProcessOverEtcd("put throughput, 1,000 clients", "put1000ClientsPerSecond"), atLeast: 5 },
      { ...inProcessOverEtcd("p99 put latency, 64 clients", "put64ClientsP99Ms"), atMost: 0.5 },
      { ...inProcessOverEtcd("p99 put latency, 1,000 clients", "put1000ClientsP99Ms"), atMost: 0.5 },
      { title: "event throughput, 100 watchers, × etcd", metric: ["ratio", "watch100DeliveriesPerSecond"], atLeast: 3 },
      {
        title: "event throughput, 1,000 watchers, × etcd",
        metric: ["ratio", "watch1000DeliveriesPerSecond"],
        atLeast: 3,
      },
      { title: "put → watch event, p99, ms", metric: ["kubun", "putToEventP99Ms"], atMost: 10 },
      { title: "leader killed → next write, p50, ms", metric: ["kubun", "killedLeaderP50Ms"], atMost: 300 },
      { title: "leader killed → next write, p99, ms", metric: ["kubun", "killedLeaderP99Ms"], atMost: 800 },
    ],
  },
  {
    name: "api",
    title: "API server",
    about: "The store is in memory. Lists run one at a time, and other requests 32 at a time.",
    measurements: {
      "GETs per second over HTTP/2": ["requests", { transport: "http2", operation: "get" }, "perSecond"],
      "creates per second over HTTP/2": ["requests", { transport: "http2", operation: "create" }, "perSecond"],
      "patches per second over HTTP/2": ["requests", { transport: "http2", operation: "patch" }, "perSecond"],
    },
    goals: Object.entries({ http1: "HTTP/1.1", http2: "HTTP/2" }).flatMap(([transport, protocol]) => [
      {
        title: `GET over ${protocol}, p99, ms`,
        metric: ["requests", { transport, operation: "get" }, "p99Ms"],
        atMost: 5,
      },
      {
        title: `list of 10,000 pods over ${protocol}, p99, ms`,
        metric: ["requests", { transport, operation: "list10000" }, "p99Ms"],
        atMost: 300,
      },
    ]),
  },
  {
    name: "neighbours",
    title: "Noisy neighbors",
    about:
      "One user sends small read requests while another user sends large or many requests. For each small read, the benchmark measures how much CPU time the API server's thread used while the read was waiting. Blocking time is the largest of these measurements.",
    goals: [
      { title: "blocking time from one large request, ms", metric: ["besideOneRequestMs"], atMost: 50 },
      { title: "blocking time from many requests, ms", metric: ["besideManyMs"], atMost: 100 },
    ],
  },
  {
    name: "apply",
    title: "Managed fields",
    about: "Measures the CPU time and storage that `managedFields` add for a small pod.",
    measurements: {
      "compute field owners for a new pod, µs": "owners of a new pod, \u00b5s",
      "update field owners after adding an annotation, µs": "owners after an annotation, \u00b5s",
      "server-side apply that adds a field, µs": "an apply that adds a field, \u00b5s",
      "pod size without `managedFields`, bytes": "a new pod, bytes",
      "pod size with `managedFields`, bytes": "with managedFields, bytes",
    },
  },
  {
    name: "custom-resources",
    title: "Custom resources",
    about: "Runs the compiled binary with as many large CRDs as Crossplane's providers install.",
    measurements: {
      CRDs: "definitions",
      "size of each CRD, kB": "definitionKilobytes",
      "time until all CRDs are served, s": "servedSeconds",
      "create a custom resource, p50, ms": "createObjectP50Ms",
      "memory without CRDs, MB": "emptyMemoryMegabytes",
      "memory with CRDs, MB": "memoryMegabytes",
      "restart until ready, ms": "restartToReadyMs",
    },
  },
  {
    name: "agent-scheduler",
    title: "Scheduling throughput",
    about:
      "Runs the workloads of Kubernetes' `scheduler_perf` through the API server and a durable store. Upstream's threshold is the lowest rate that [its tests accept](../docs/internals/benchmarks.md#comparison-with-kubernetes) on its own machines.",
    tables: [
      {
        list: [],
        columns: {
          workload: "workload",
          nodes: "nodes",
          pods: "pods",
          podsPerSecond: "pods/s",
          upstreamFloorPodsPerSecond: "upstream's threshold, pods/s",
        },
      },
    ],
    agentBench: ["scheduler", "--workload", "all"],
    omitted: [
      "members",
      "batches",
      "initPods",
      "podsPerSecondP10",
      "podsPerSecondP50",
      "podsPerSecondP90",
      "boundEachSecond",
      "violations",
    ],
    goals: [
      { title: "SchedulingBasic, pods/s", metric: [{ workload: "SchedulingBasic" }, "podsPerSecond"], atLeast: 5_000 },
      overUpstreamFloor("TopologySpreading", 10),
      overUpstreamFloor("SchedulingNodeAffinity", 10),
      overUpstreamFloor("SchedulingPodAntiAffinity", 10),
      overUpstreamFloor("SchedulingPodAffinity", 10),
      overUpstreamFloor("PreemptionAsync", 4),
      overUpstreamFloor("Unschedulable", 4),
    ],
  },
  {
    name: "scheduler",
    title: "Scheduler engine",
    about: "Measures scheduling decisions per second of CPU time, without the API server and store.",
    measurements: {
      "SchedulingBasic, 5,000 nodes, decisions/s": [
        "results",
        { workload: "SchedulingBasic", nodes: 5_000 },
        "decisionsPerSecond",
      ],
      "SchedulingPodAntiAffinity, 5,000 nodes, decisions/s": [
        "results",
        { workload: "SchedulingPodAntiAffinity", nodes: 5_000 },
        "decisionsPerSecond",
      ],
      "TopologySpreading, 5,000 nodes, decisions/s": [
        "results",
        { workload: "TopologySpreading", nodes: 5_000 },
        "decisionsPerSecond",
      ],
      "PreemptionBasic, 5,000 nodes, decisions/s": [
        "results",
        { workload: "PreemptionBasic", nodes: 5_000 },
        "decisionsPerSecond",
      ],
      "SchedulingCSIPVs, 5,000 nodes, decisions/s": [
        "results",
        { workload: "SchedulingCSIPVs", nodes: 5_000 },
        "decisionsPerSecond",
      ],
    },
  },
  {
    name: "agent-million",
    title: "A million pods",
    about:
      "Creates 1,000 Deployments, and waits until [all their pods run](../docs/internals/benchmarks.md#the-million-pods) on simulated nodes.",
    measurements: {
      nodes: "nodes",
      "time until all pods run, s": "seconds",
      "scheduling one more pod, p50, ms": "furtherPodBoundP50Ms",
    },
    agentBench: ["million"],
    omitted: ["samples", "violations"],
    goals: [
      { title: "pods/s", metric: ["podsPerSecond"], atLeast: 3_750 },
      { title: "peak memory, MB", metric: ["peakRssMegabytes"], atMost: 8_192 },
      { title: "scheduling one more pod, p99, ms", metric: ["furtherPodBoundP99Ms"], atMost: 50 },
    ],
  },
  {
    name: "agent-reconcile",
    title: "Controllers",
    about: "Measures the time from a change until the controllers have reconciled it, with simulated nodes.",
    measurements: {
      "scale one Deployment → pods ready, ms": "change1SettledP50Ms",
      "scale 1,000 Deployments → pods ready, p50, ms": "change1000SettledP50Ms",
      "roll out 1,000 Deployments, ms": "rollout1000Ms",
      "Deployment of 10,000 pods → ready, ms": "largeReadyMs",
      "node lost → its pods replaced, ms": "nodeLossReplacedMs",
      "new leader → first reconcile, ms": "newLeaderFirstReconcileMs",
    },
    agentBench: ["reconcile"],
  },
  {
    name: "scale",
    title: "Large clusters over the network",
    about:
      "Each node has 30 pods and its own TLS connection with eight watches, while Deployments replace 100 pods a second for five minutes. The load generator shares the CPUs. [The benchmark's description](../docs/internals/benchmarks.md#large-clusters) explains the series.",
    chart: { path: "docs/pictures/scale.svg", draw: drawScaleChart },
    measurements: { "upstream: most nodes within the SLOs": ["largest", "upstream"] },
    goals: [
      { title: "most nodes within the SLOs", metric: ["largest", "kubun"], atLeast: 5_000 },
      { title: "most nodes, × upstream", metric: ["largest", "kubun"], over: ["largest", "upstream"], atLeast: 5 },
      { title: "memory with 5,000 nodes, MB", metric: ["runs", { nodes: 5_000 }, "memoryMegabytes"], atMost: 4_096 },
      { title: "memory of an idle watch, kB", metric: ["watchKilobytes"], atMost: 4 },
    ],
    tables: [
      {
        list: ["runs"],
        columns: {
          series: "series",
          nodes: "nodes",
          slos: "SLOs",
          writeP99Ms: "write, p99, ms",
          readP99Ms: "read, p99, ms",
          podStartP99Ms: "pod start, p99, ms",
          podsPerSecond: "pods/s",
          cpuPercent: "CPU, %",
          memoryMegabytes: "memory, MB",
          reconnectSeconds: "reconnection after a restart, s",
          lostPods: "lost pods",
        },
      },
    ],
  },
  {
    name: "autoscaler-plans",
    title: "Autoscaler decisions",
    about:
      "Simulates a scale-up for 5,000 full nodes and 1,000 pending pods, and then several days with failing machine providers.",
    measurements: {
      "evaluate 1,000 HorizontalPodAutoscalers, CPU ms": "roundOf1000AutoscalersCpuMs",
      "simulated days": "simulatedDays",
      "disruption budget violations": "brokenBudgets",
      oscillations: "oscillations",
    },
    goals: [{ title: "scale-up simulation, CPU ms", metric: ["whatIfCpuMs"], atMost: 1_000 }],
  },
  {
    name: "autoscaling",
    title: "Scaling from zero",
    about: "`examples/autoscaled.yaml` starts without pods or pool nodes, and then receives 1,000 requests per second.",
    measurements: {
      "successful requests": "requestsAnswered",
      "failed requests": "requestsFailed",
      "first pod ready on a new node, s": "firstPodOnNewNodeSeconds",
      "peak pods": "podsMax",
      "peak nodes": "nodesMax",
      "back to zero after the last request, s": "idleAgainAfterSeconds",
    },
  },
  {
    name: "proxy",
    title: "Service proxy",
    about:
      "Programs nftables rules for Services with five endpoints each. Connection time must not depend on the number of Services.",
    tables: [
      {
        list: ["sizes"],
        columns: {
          services: "Services",
          applyAllMs: "apply all rules, ms",
          changeP50Ms: "one change, p50, ms",
          connectP50Us: "connect, p50, µs",
        },
      },
    ],
    goals: [
      {
        title: "one change among 10,000 Services, p50, ms",
        metric: ["sizes", { services: 10_000 }, "changeP50Ms"],
        atMost: 5,
      },
    ],
  },
  {
    name: "network-scale",
    title: "Many Services, policies and routes",
    about: "Runs one server with 10,000 Services, 1,000 NetworkPolicies and 1,000 HTTPRoutes.",
    goals: [{ title: "endpoint change takes effect, p50, ms", metric: ["endpointP50Ms"], atMost: 5 }],
    measurements: {
      "create and apply all objects, s": "fillSeconds",
      "NetworkPolicy change takes effect, p50, ms": "policyP50Ms",
      "HTTPRoute change takes effect, p50, ms": "routeP50Ms",
      "idle CPU, % of a core": "idleCpuPercent",
      "memory, MB": "memoryMegabytes",
    },
  },
  {
    name: "traffic",
    title: "Pod network throughput",
    about: "One TCP connection on each path. The veth pair is the baseline, without the pod network.",
    tables: [
      {
        list: ["throughput"],
        columns: { path: "path", gigabitsPerSecond: "throughput, Gbit/s", cpuMsPerGigabyte: "CPU ms per GB" },
      },
    ],
  },
  {
    name: "dns",
    title: "Cluster DNS",
    about: "Compares UDP query throughput with dnsmasq.",
    tables: [
      {
        list: ["queries"],
        columns: { server: "server", question: "query type", perSecond: "queries/s", p99Ms: "p99, ms" },
      },
    ],
    goals: ["cluster", "nxdomain", "cached"].map((question) => ({
      title: `queries/s (${question}), × dnsmasq`,
      metric: ["queries", { server: "kubun", question }, "perSecond"],
      over: ["queries", { server: "dnsmasq", question }, "perSecond"],
      atLeast: 1,
    })),
  },
  {
    name: "ingress",
    title: "Ingress",
    isHeadline: true,
    about:
      "Uses 1,000 routes and 32 concurrent requests. Each proxy has one core, and the load generator and the backend share the rest. A rate is the median of three rounds, in requests or megabytes per second. The CPU time of a route change includes the API server and the controllers.",
    goals: [
      ...(["HTTP/1.1 keep-alive", "TLS with HTTP/2", "new TLS connections", "1 GB download"] as const).flatMap(
        (workload) => [
          { ...ingressOver("nginx", workload, "rate"), atLeast: 0.8 },
          { ...ingressOver("Caddy", workload, "rate"), atLeast: 1 },
          ...(workload === "1 GB download" ? [] : [{ ...ingressOver("Caddy", workload, "p99Ms"), atMost: 1 }]),
        ],
      ),
      ...["HTTPRoute", "Ingress"].map((kind) => ({
        title: `CPU time to change one ${kind}, ms`,
        metric: ["changes", { kind }, "cpuMs"],
        atMost: 20,
      })),
    ],
    tables: [
      {
        list: ["rows"],
        columns: {
          workload: "workload",
          proxy: "proxy",
          rate: "rate",
          min: "min",
          max: "max",
          p99Ms: "p99, ms",
          cpuMicroseconds: "CPU per request or MB, µs",
        },
      },
    ],
  },
  {
    name: "ingress-attacks",
    title: "Attacks on the HTTP proxy",
    about:
      "One address attacks the proxy while a legitimate client sends a request every 50 ms. The failures and latencies are the legitimate client's.",
    tables: [
      {
        list: [],
        columns: {
          attack: "attack",
          smuggled: "smuggled requests",
          othersFailed: "failed requests",
          othersP50Ms: "p50, ms",
          othersMaxMs: "slowest, ms",
          megabytes: "peak proxy memory, MB",
        },
      },
    ],
  },
  {
    name: "dashboard",
    title: "Dashboard",
    about: "Displays 10,000 pods, ten of which are replaced every second. Chromium runs without a GPU or cache.",
    measurements: {
      "overview: first paint, ms": "overviewFirstPaintMs",
      "overview: fully loaded, ms": "overviewCompleteMs",
      "pod list: first rows, ms": "firstRowsMs",
      "pod list: all rows, ms": "allRowsMs",
      "frame time while scrolling, p95, ms": "frameP95Ms",
      "peak JavaScript heap, MB": "heapMaxMegabytes",
    },
  },
];
