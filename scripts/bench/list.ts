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
  /** It mostly waits, so `--record` runs it at the same time as the other such benchmarks. */
  readonly isMostlyIdle?: true;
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
  metric: [{ metric }, "max"],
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
      "Each cell shows the median of the rounds, with the minimum and maximum in parentheses. The **baseline** is an ideal server that only handles TLS, returns a fixed response, and syncs once per batch of writes. kubun's lead is how many times faster or smaller it is than upstream. The goal is a lead of 5 × or 70 % of the baseline's speed, without losing a round to upstream. [The benchmark's description](../docs/guides/benchmarks.md#upstream-kubernetes) has the setup.",
    format: (results) => formatComparisonTables(results as ComparisonReport),
    recordsItself: true,
  },
  {
    name: "breadth",
    title: "Each feature beside its peer",
    about:
      "A gap above 1 is a missed goal, and the worst comes first. CPU time and memory are the server's. [The benchmark's description](../docs/guides/benchmarks.md#each-feature) has the goals and the setup.",
    tables: [
      {
        list: ["rows"],
        columns: {
          work: "work",
          input: "input",
          client: "client",
          seconds: "s",
          cpuSeconds: "CPU, s",
          megabytes: "memory, MB",
          peer: "peer",
          peerSeconds: "peer, s",
          peerCpuSeconds: "peer's CPU, s",
          peerMegabytes: "peer's memory, MB",
          gap: "gap",
        },
      },
    ],
  },
  {
    name: "in-use",
    title: "A cluster in use",
    isHeadline: true,
    about:
      "One node runs 50 pods with probes and logs, 120 watched CRDs, ten leader election Leases, a CronJob and metrics scrapes for 20 minutes. Only kubun also serves Ingress requests. The figures exclude the containers' own memory, CPU time and logs. [The benchmark's description](../docs/guides/benchmarks.md#a-cluster-in-use) has the details.",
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
      "One node runs web servers that log a line a second. Each has an exec health check, except on Nomad. The figures come from one round, and exclude the containers' own memory and CPU time. [The benchmark's description](../docs/guides/benchmarks.md#swarm-and-nomad) has the details.",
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
    name: "idle",
    title: "Idle cluster",
    isMostlyIdle: true,
    about:
      "Each node has its own ext4 file system, and writes are counted at the block device for 20 minutes. Memory is the anonymous memory of all of a node's processes.",
    measurements: {
      "CPU, leader of three servers, % of a core": [{ node: "leader" }, "percentOfACore"],
      "memory, single node, MB": [{ node: "alone" }, "anonymousMegabytes"],
      "memory, leader of three servers, MB": [{ node: "leader" }, "anonymousMegabytes"],
    },
    goals: [
      { title: "CPU, single node, % of a core", metric: [{ node: "alone" }, "percentOfACore"], atMost: 1 },
      { title: "disk syncs per minute, single node", metric: [{ node: "alone" }, "syncsAMinute"], atMost: 6 },
      {
        title: "disk syncs per minute, leader of three servers",
        metric: [{ node: "leader" }, "syncsAMinute"],
        atMost: 10,
      },
      { title: "disk writes, single node, MB per day", metric: [{ node: "alone" }, "megabytesADay"], atMost: 120 },
      ...["leader", "follower", "server of a worker"].map((node) => ({
        title: `disk writes, ${node}, MB per day`,
        metric: [{ node }, "megabytesADay"],
        atMost: 120,
      })),
      { title: "memory, worker, MB", metric: [{ node: "worker" }, "anonymousMegabytes"], atMost: 70 },
    ],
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
    name: "compose",
    title: "Compared with Docker Compose",
    about:
      "Times twenty projects that use PostgreSQL, Redis, nginx and PHP, from `up` until all services are healthy. Unlike Docker Compose, kubun watches a container without a health check for a second, so that one that exits at once fails the release. Most of the projects have such a container. The benchmark fails unless every probe returns the same result on both systems.",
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
    isMostlyIdle: true,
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
      "Times `agent compose rollback` for a service with two replicas and a health check, while a client sends requests to its published port. The time includes the application's own start and stop. The baseline is a bytecode build of `6773f193d`.",
    measurements: {
      "rollback, p50, ms": "rollbackP50Ms",
      "6773f193d, p50, ms": "baselineP50Ms",
      "requests sent": "requests",
    },
    goals: [
      { title: "speedup over `6773f193d`", metric: ["lead"], atLeast: 1 },
      { title: "slowest rollback, ms", metric: ["rollbackMaxMs"], atMost: 2000 },
      { title: "failed requests", metric: ["failedRequests"], atMost: 0 },
      { title: "pods replaced by an unchanged `up`", metric: ["podsReplacedByUnchangedUp"], atMost: 0 },
    ],
  },
  {
    name: "distant-client",
    title: "Deploying from far away",
    about:
      "Times `agent compose up -d` for 20 services through a relay that adds 100 ms to each round trip: the first one, one that changes every service, and one that changes nothing. The baseline is a bytecode build of `6773f193d`, whose client carries out the deployment itself.",
    goals: ["first", "changed", "unchanged"].map((up) => ({
      title: `${up} \`up\`, speedup over \`6773f193d\``,
      metric: ["rows", { up }, "lead"],
      atLeast: 2,
    })),
    tables: [
      { list: ["rows"], columns: { up: "`up`", baselineMs: "6773f193d, ms", kubunMs: "kubun, ms", lead: "speedup" } },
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
    name: "scrub",
    title: "Scrubbing",
    about:
      "Runs a day's scrubbing without its pauses, on a node with a 1 GB image of 10,000 files, a 50 MB store and five snapshots. A node with more data takes longer, but stays within the same share of a core.",
    measurements: {
      "2,880 passes over keys and records, CPU s": "smallFileCpuSeconds",
      "one pass over the store, snapshots and images, CPU s": "largeFileCpuSeconds",
      "that pass, relative to sha256sum": "sha256sumRatio",
    },
    goals: [
      { title: "share of a core over a day, %", metric: ["corePercent"], atMost: 0.2 },
      { title: "added delay of the latest probe, ms", metric: ["probeDelayMs"], atMost: 50 },
    ],
  },
  {
    name: "failover",
    title: "A dead node",
    isHeadline: true,
    about: "One of three nodes loses its cable under 200 requests a second, each on a new connection.",
    goals: [
      ...["leader", "follower"].flatMap((role) => [
        failoverGoal(`${role}: ClusterIP uses the dead node, ms`, 1_000),
        failoverGoal(`${role}: NodePort uses the dead node, ms`, 1_000),
        failoverGoal(`${role}: failed Ingress requests`, 0),
      ]),
      failoverGoal("load balancer address moves, ms", 2_000),
    ],
    tables: [{ list: [], columns: { metric: "figure", median: "median", min: "min", max: "max" } }],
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
    name: "sites",
    title: "A worker behind NAT",
    isMostlyIdle: true,
    about:
      "The idle worker runs with `--remote`, in a cluster with three servers, a pod and an Ingress. Its traffic includes all packet headers.",
    measurements: {
      "traffic received by an idle remote worker, MB per day": "idleReceivedMegabytesPerDay",
    },
    goals: [
      { title: "traffic sent by an idle remote worker, MB per day", metric: ["idleSentMegabytesPerDay"], atMost: 50 },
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
    name: "replication",
    title: "PostgreSQL on a replicated volume",
    about:
      "pgbench runs on a 2 GB database, first on a local volume and then on a replicated one. The light load is 20 transactions a " +
      "second, and its disk writes include those of all three servers. A warm-up excludes the one shrink of the pools after the bulk load, which can rewrite the whole database. The servers share one disk and two cores.",
    measurements: {
      "transactions a second, local": "localTps",
      "transactions a second, replicated": "replicatedTps",
      "disk writes under light load, local, MB a minute": "localMegabytesPerMinute",
      "disk writes under light load, replicated, MB a minute": "replicatedMegabytesPerMinute",
    },
    goals: [
      { title: "longest cycle under light load, ms", metric: ["cycleMaxMs"], atMost: 1_000 },
      { title: "outage after a power cut, s", metric: ["outageSeconds"], atMost: 30 },
      { title: "writes lost in a power cut, s", metric: ["lossSeconds"], atMost: 15 },
    ],
  },
  {
    name: "many-volumes",
    title: "30 replicated volumes",
    about:
      "Each of 30 pods on one server appends the time to its own replicated volume every second, until the server loses power. " +
      "The pods' times have a resolution of one second. The three servers share one disk and two cores.",
    measurements: {
      "outage of the last pod, s": "lastPodSeconds",
    },
    goals: [
      { title: "greatest age of a copy, s", metric: ["ageMaxSeconds"], atMost: 12 },
      { title: "outage of the first pod, s", metric: ["firstPodSeconds"], atMost: 15 },
      { title: "writes lost in a power cut, s", metric: ["lossSeconds"], atMost: 12 },
      { title: "disk writes of the standby, MB a minute", metric: ["megabytesPerMinute"], atMost: 26 },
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
    name: "agent-scheduler",
    title: "Scheduling throughput",
    about:
      "Runs the workloads of Kubernetes' `scheduler_perf` through the API server and a durable store. Upstream's threshold is the lowest rate that [its tests accept](../docs/guides/benchmarks.md#the-scheduler) on its own machines.",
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
      "Each node has 30 pods and its own TLS connection with eight watches, while Deployments replace 100 pods a second for five minutes. The load generator shares the CPUs. [The benchmark's description](../docs/guides/benchmarks.md#large-clusters) explains the series.",
    chart: { path: "docs/pictures/scale.svg", draw: drawScaleChart },
    measurements: { "upstream: most nodes within the SLOs": ["largest", "upstream"] },
    goals: [
      { title: "most nodes within the SLOs", metric: ["largest", "kubun"], atLeast: 5_000 },
      { title: "most nodes, × upstream", metric: ["largest", "kubun"], over: ["largest", "upstream"], atLeast: 5 },
      { title: "memory with 5,000 nodes, MB", metric: ["runs", { nodes: 5_000 }, "memoryMegabytes"], atMost: 4_096 },
      {
        title: "reconnection of 5,000 nodes after a restart, s",
        metric: ["runs", { nodes: 5_000 }, "reconnectSeconds"],
        atMost: 30,
      },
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
          mainThreadPercent: "main thread, %",
          workerThreadsPercent: "Raft and history threads, %",
          helperThreadsPercent: "other threads, %",
          memoryMegabytes: "memory, MB",
          reconnectSeconds: "reconnection after a restart, s",
          lostPods: "lost pods",
        },
      },
    ],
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
          { ...ingressOver("Traefik", workload, "rate"), atLeast: 2 },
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
];
