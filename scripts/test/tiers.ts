/** Assigns each test file a tier, an environment, and the tools that it needs. */
import type { Download } from "./downloads.ts";
import { importsAny } from "./imports.ts";

/**
 * A file's tier follows from the risk that it guards, never from its cost (docs/internals/testing.md#tiers).
 *
 * - `unit`: tests beside the code that need neither root nor tools.
 * - `default` and `e2e`: a test for each way to lose data or gain access, and for each promise of the README. CI runs
 *   both on each change. `default` has `unit`, the in-process tests and the smoke test, and `e2e` has the other tests,
 *   which need root.
 * - `full`: `default`, `e2e`, and every other regression test.
 * - `long`: emulated VMs, soak tests and resource budgets. It also reruns each file that has random cases or a long
 *   version, with a new seed.
 */
export const tiers = ["unit", "default", "e2e", "full", "long"] as const;
export type Tier = (typeof tiers)[number];

/**
 * - `shared`: the files in a directory share one process, so modules load once.
 * - `root`: the file runs in its own process, in new network, mount and PID namespaces.
 * - `docker`: like `root`, with a dedicated Docker daemon.
 * - `binary`: like `root`, with dist/agent, kubectl, busybox and curl.
 * - `alone`: like `binary`, while no other test runs.
 */
export type TestEnvironment = "shared" | "root" | "docker" | "binary" | "alone";

export interface TestFileConfig {
  readonly tier: Tier;
  readonly environment: TestEnvironment;
  readonly downloads: readonly Download[];
}

/** The glob does not contain the suffix `.test.ts`. */
type Row = readonly [glob: string, tier: Tier, environment: TestEnvironment, ...downloads: Download[]];

/** The first row that matches a file applies. The last row matches every file. Files start in the order of the rows. */
export const tierRules: readonly Row[] = [
  // Emulated VMs, soak tests and resource budgets.
  ["test/vm/local", "long", "binary", "virtual machine", "guest-docker"],
  ["test/vm/wireguard", "long", "binary", "virtual machine", "guest-network", "host binaries"],
  ["test/vm/node", "long", "binary", "virtual machine", "guest-apparmor"],
  ["test/vm/runtime", "long", "binary", "virtual machine", "guest-containerd", "guest-docker"],
  ["test/vm/lxc", "long", "binary", "virtual machine", "guest-lxc", "restic"],
  [
    "test/vm/platforms",
    "long",
    "binary",
    "virtual machine",
    ...(["guest-apparmor", "guest-file-systems", "guest-lxc", "guest-newest-kernel", "guest-selinux"] as const),
  ],
  ["test/vm/shutdown", "long", "binary", "virtual machine"],
  ["test/vm/cifs", "long", "binary", "virtual machine", "guest-smb"],
  ["test/vm/nfs", "long", "binary", "virtual machine", "guest-nfs"],
  ["test/vm/small-machine", "long", "binary", "virtual machine", "restic"],
  ["test/e2e/slow-nodes", "long", "alone"],
  ["test/e2e/soak", "long", "binary"],
  ["test/e2e/power/failover-faults", "long", "binary", "btrfs", "applications"],
  ["test/{sim/churn,fuzz/time/time}", "long", "shared"],

  ["test/e2e/smoke", "default", "binary"],

  // End-to-end tests of the promises in the README and the threat model.
  ["test/attack/{agent/thief,neighbor/hostile}", "e2e", "binary", "fast restic"],
  ["test/attack/neighbor/control", "full", "binary", "fast restic"],
  ["test/e2e/machine-check", "e2e", "binary"],
  ["test/e2e/power/failover", "e2e", "binary", "btrfs"],
  ["test/e2e/scrub/*", "e2e", "binary", "fast restic"],
  ["test/e2e/{backup/{damage,hostile,one-node},{destructive,power}/commands}", "e2e", "binary", "fast restic"],
  ["test/e2e/backup/new-machine", "e2e", "binary", "restic", "faketime"],
  ["test/upgrade/fixtures", "e2e", "binary", "restic", "faketime"],
  ["test/e2e/join", "e2e", "binary", "etcdctl"],
  ["test/upgrade/interruptions", "e2e", "binary"],
  ["test/e2e/replica-replacement", "e2e", "binary"],
  [
    "test/e2e/{upgrade-one-node,leave,nodes,workload,compose,ingress,pods,crash,reset,snapshot,undelete}",
    "e2e",
    "binary",
  ],
  ["test/attack/agent/wrong-clock", "full", "binary", "faketime"],
  ["test/attack/agent/careless-administrator", "full", "binary"],
  ["test/attack/agent/*", "e2e", "binary"],

  // Other end-to-end tests.
  ["test/e2e/chaos-maintenance", "full", "binary", "restic"],
  ["test/e2e/chaos", "full", "alone", "host binaries"],
  ["test/hosts/pod-network", "full", "binary", "host binaries"],
  ["test/e2e/{recovery,kubectl-matrix}", "full", "binary"],
  ["test/e2e/docs", "full", "binary", "etcdctl", "docker", "restic"],
  ["test/hosts/cni", "full", "binary", "cni-plugins", "host binaries"],
  ["test/hosts/{nft-listing,mesh/*}", "full", "root", "host binaries"],
  ["test/hosts/{health,reverse-tunnel}", "full", "binary", "host binaries", "restic"],
  ["test/{hosts/*,e2e/{simulated,failover}}", "full", "binary", "host binaries"],
  ["test/e2e/backup/disaster", "full", "binary", "fast restic", "faketime"],
  ["test/e2e/backup/to-kubernetes", "full", "binary", "fast restic", "jq", "containerd", "etcd", "kubernetes server"],
  ["test/e2e/{power/replicated-volumes,replicated-reboot}", "full", "binary", "btrfs", "fast restic"],
  ["test/e2e/{backup,power}/*", "full", "binary", "fast restic"],
  ["test/e2e/{faults,users,local-volumes,node-loss,upgrade,install,three-node-install}", "full", "binary"],
  ["test/e2e/volume-space", "full", "binary", "btrfs"],
  ["test/e2e/disks", "full", "binary", "restic", "bindfs"],
  ["test/e2e/store-failure", "full", "binary", "restic"],
  ["test/upgrade/mixed-nodes", "full", "binary", "released commits", "etcd", "etcdctl"],
  ["test/upgrade/unreleased", "full", "binary", "unreleased commits", "fast restic", "applications", "skopeo"],
  ["test/upgrade/*", "full", "binary", "released commits", "fast restic", "applications", "skopeo"],
  ["test/e2e/traefik", "full", "binary", "traefik", "curl", "iproute2"],
  // Its builds would starve the other tests, and run out of time themselves.
  ["test/e2e/npm-install", "full", "alone", "npm cache"],
  ["test/e2e/reboot", "full", "binary"],
  ["test/e2e/upgrade-paths", "full", "binary", "future release", "released commits"],
  ["test/e2e/upgrade-{roll,volumes}", "full", "binary", "btrfs", "released commits"],
  ["test/e2e/timeline", "full", "binary"],
  ["test/e2e/alerts", "full", "binary", "alertmanager"],
  ["test/e2e/acme", "full", "binary", "pebble", "knot"],
  ["test/e2e/h2spec", "full", "binary", "h2spec"],
  ["test/peers/slow-link", "full", "binary", "go", "python", "registry", "skopeo", "iproute2"],
  ["test/e2e/dashboard/failures", "full", "binary", "chromium", "host binaries"],
  ["test/e2e/dashboard/{classes,cases}", "full", "shared", "chromium", "firefox", "gtk"],
  ["test/e2e/dashboard/{applications,monitoring}", "full", "shared", "chromium"],
  ["test/e2e/dashboard/backups", "full", "binary", "chromium", "fast restic", "minio", "sshd"],
  ["test/e2e/dashboard/standbys", "full", "binary", "chromium", "fast restic", "btrfs"],
  ["test/e2e/{dashboard/*,dev}", "full", "binary", "chromium"],
  ["test/e2e/clients", "full", "binary", "client-go", "python"],
  ["test/e2e/devices", "full", "binary", "device-driver"],
  ["test/e2e/cni/*", "full", "binary", "cni-plugins", "containerd", "docker", "iproute2", "iptables"],
  ["test/e2e/cri", "full", "binary", "containerd"],
  ["test/e2e/docker", "full", "binary", "docker"],
  ["test/e2e/etcd", "full", "binary", "etcd", "etcdctl"],
  ["test/e2e/etcd-robustness", "full", "binary", "etcd-robustness"],
  ["test/e2e/registry", "full", "binary", "registry"],
  ["test/monitoring/incidents", "full", "binary"],
  ["test/releases/interruptions", "full", "binary", "docker"],
  ["test/releases/sequences", "full", "binary", "docker", "restic"],
  ["test/compose/sequences", "full", "binary", "docker", "docker-compose"],
  ["test/compose/login", "full", "binary", "chromium", "gitea", "oauth2-proxy"],
  ["test/compose/git-deploy", "full", "binary", "builder"],
  ["test/compose/{commands,files,nodes,routes,shared-network}", "full", "binary"],
  ["test/compose/*", "full", "binary", "applications"],
  ["test/e2e/{local,volume-transfer}", "full", "binary", "docker"],
  ["test/e2e/push", "full", "binary", "docker", "skopeo"],
  ["test/e2e/**/*", "full", "binary"],

  // Tests that use the kernel as root.
  [
    "test/{conformance/runtime/{cgroups,cri,cri-o},attack/runtime/differential}",
    "full",
    "root",
    "busybox",
    "containerd",
  ],
  ["test/conformance/runtime/docker", "full", "docker", "busybox", "docker"],
  ["src/node/runtime/embedded/agent/{embedded-runtime,shim-supervisor,unusual-images,usage}", "e2e", "root", "busybox"],
  ["test/attack/runtime/escapes", "e2e", "root", "busybox"],
  ["test/{conformance/runtime,integration/kubelet}/embedded", "e2e", "root", "busybox"],
  ["src/node/runtime/images/images", "e2e", "root", "registry"],
  ["src/node/runtime/{images/sources,embedded/device-cgroup}", "e2e", "root"],
  ["src/node/proxy/dataplanes/{dataplane,conntrack-settings}", "e2e", "root"],
  [
    "src/node/{network/{network,cni/cni-network,docker-dns,dual-stack,router},policy/nft-policy-table,dns/address}",
    "e2e",
    "root",
  ],
  ["src/{node/kubelet/linux/storage/storage-host,features/replication/app/btrfs}", "e2e", "root", "btrfs"],
  ["src/{app/maintenance/reset-pool,node/kubelet/linux/storage/pool}", "e2e", "root", "btrfs"],
  [
    "src/node/kubelet/linux/{linux-host,storage/{freezer,host-directories,idle-volumes,tree/attributes}}",
    "e2e",
    "root",
  ],
  ["src/{node/kubelet/linux/storage/broken-mounts,features/backup/restic/hung-share}", "full", "root"],
  ["scripts/mutation/sandbox", "full", "root", "bubblewrap"],
  ["{src/lib/netlink/netlink,test/integration/{images/*,ingress/downloads}}", "e2e", "root"],

  // Outside services.
  ["test/outside/containerd", "full", "root", "containerd"],
  ["test/outside/restic", "full", "root", "fast restic", "newest restic", "rest-server", "minio", "sshd"],
  ["test/outside/s3", "full", "shared", "minio"],
  ["test/outside/alerts", "full", "root", "alertmanager", "ntfy"],
  ["test/outside/proxy", "full", "binary", "fast restic", "gitea", "minio", "ntfy", "tinyproxy", "skopeo", "chromium"],

  // Comparisons with third-party software.
  ["test/{etcd/*,conformance/storage/etcd}", "full", "shared", "etcd", "etcdctl"],
  ["test/peers/slow-grpc", "full", "shared", "slow-server"],
  ["test/peers/yaml", "full", "shared", "yaml-reader"],
  ["test/peers/proxy-labels", "full", "shared", "caddy", "curl", "traefik"],
  ["test/peers/smuggling", "full", "shared", "go", "python servers"],
  ["test/peers/*", "full", "shared", "nginx", "go", "python"],
  ["test/integration/backup/real-restic", "full", "shared", "fast restic"],
  ["src/features/backup/restic/restic", "default", "shared", "restic"],
  ["test/{docs,playground,support}/browser", "full", "shared", "chromium"],
  ["test/release/*", "full", "shared", "nfpm", "skopeo", "rpm"],
  ["test/library/package", "full", "shared", "deno", "chromium", "kubectl"],
  ["test/portable/*", "full", "shared", "deno"],
  ["test/integration/apiserver/sample-apiserver", "full", "shared", "kubectl", "etcd"],

  // In-process tests that guard neither data nor access, or that repeat a test of the default tier in more depth.
  ["test/sim/mutations-found", "full", "shared"],
  ["test/sim/cluster-mutations-found", "full", "shared"],
  [
    "test/{sim/{scenarios,cluster-life,replication},integration/certificates/ten-years,integration/bench/bench}",
    "full",
    "shared",
  ],
  ["test/{fuzz/{api,front,inherited/objects},attack/cache-flood,conformance/kinds/lifecycle}", "full", "shared"],
  ["test/{playground/{basics,diagnosis,goals,lessons,mistakes,session,share},library/*}", "full", "shared"],
  ["test/{scheduler/differential,autoscaler/day,integration/hollow/*}", "full", "shared"],
  ["test/integration/monitoring/log-month", "full", "shared"],
  ["test/integration/controllers/{convergence,node-pools,resource-claims,slow-nodes}", "full", "shared"],
  ["test/integration/{kubelet/broken-mounts,custom-resources/missed-events}", "full", "shared"],
  [
    "test/integration/{contributing,apiserver/{kubectl,built-in-kubectl,kubectl-transcripts}}",
    "full",
    "shared",
    "kubectl",
  ],

  // This file fills the heap, which would slow down other files in its process.
  ["test/attack/overload", "default", "shared"],
  ["test/integration/install-script", "default", "shared", "curl"],
  ["test/integration/apiserver/*", "default", "shared", "kubectl"],
  ["test/*/**/*", "default", "shared"],
  ["**/*", "unit", "shared"],
];

/** Returns the index of the `tierRules` row that applies to a test file. */
export const tierRuleIndexOf = (file: string): number =>
  tierRules.findIndex(([glob]) => new Bun.Glob(`${glob}.test.ts`).match(file));

/** `file` is relative to the repository, and ends with `.test.ts`. */
export function testFileConfigOf(file: string): TestFileConfig {
  const row = tierRules[tierRuleIndexOf(file)];
  if (row === undefined) throw new Error(`${file} is not a test file`);
  const [, tier, environment, ...downloads] = row;
  return {
    tier,
    environment,
    downloads: usesBinary(environment) ? ["kubectl", "busybox", "curl", ...downloads] : downloads,
  };
}

export const usesBinary = (environment: TestEnvironment): boolean =>
  environment === "binary" || environment === "alone";

export function isInTier(file: string, tier: Tier): boolean {
  const own = testFileConfigOf(file).tier;
  if (tier === "e2e") return own === tier;
  if (tier !== "long") return tiers.indexOf(own) <= tiers.indexOf(tier);
  return own === "long" || importsAny(file, ["fast-check", "test/support/seed.ts", "test/support/long-run.ts"]);
}

/** Returns whether CI runs the file on each change. */
export const runsOnEachChange = (file: string): boolean => isInTier(file, "default") || isInTier(file, "e2e");

/** Returns all test files. The current directory must be the repository root. */
export const findTestFiles = (): readonly string[] =>
  [...new Bun.Glob("{src,cmd,test,bench,scripts}/**/*.test.ts").scanSync()].toSorted();
