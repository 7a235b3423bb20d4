/** Rules for the sources that a program can check: layers, use of clock and system, plain code, comments, links. */
import { describe, expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { Glob } from "bun";
import { exists } from "node:fs/promises";
import { posix } from "node:path";
import { imports as subpathImports } from "../package.json";

/** Every directory in src, and the other directories that it may import. A row may name only rows above it. */
const layers: Record<string, readonly string[]> = {
  "lib/base": [],
  "lib/protobuf": [],
  "lib/metrics": ["lib/protobuf", "lib/base"],
  "lib/cache": ["lib/metrics", "lib/base"],
  "lib/firewall": ["lib/base"],
  "lib/pack": ["lib/base"],
  "lib/web-assets": [],
  "lib/socket": ["lib/base"],
  "lib/websocket": ["lib/base"],
  "lib/router": [],
  "lib/http": ["lib/socket", "lib/cache", "lib/base"],
  "lib/log-file": ["lib/base"],
  "lib/scrub": ["lib/base"],
  "lib/grpc": ["lib/http", "lib/protobuf", "lib/socket", "lib/base"],
  "lib/spdy": ["lib/base"],
  "lib/rpc": ["lib/base"],
  "lib/linux": ["lib/base"],
  "lib/tar": ["lib/linux", "lib/base"],
  "lib/netlink": ["lib/linux", "lib/base"],
  "lib/pki": ["lib/base"],
  "lib/yaml": ["lib/base"],

  "store/raft": ["lib/base"],
  "store/mvcc": ["lib/base"],
  "store/history": ["store/mvcc", "lib/rpc", "lib/base"],
  "store/member": ["store/raft", "store/mvcc", "lib/linux", "lib/socket", "lib/metrics", "lib/scrub", "lib/base"],
  "store/etcd": ["store/mvcc", "lib/grpc", "lib/base"],
  "store/cluster-snapshot": ["store/etcd", "store/mvcc", "lib/pack", "lib/base"],
  "store/cluster": ["store/mvcc", "lib/base"],

  api: ["lib/firewall", "lib/protobuf", "lib/yaml", "lib/cache", "lib/base"],
  "api/cel": ["api", "lib/cache", "lib/base"],
  "api/crd": ["api/cel", "api", "lib/base"],
  "api/policies": ["api/cel", "api", "lib/base"],
  "api/client": ["api", "lib/metrics", "lib/cache", "lib/base"],

  "apiserver/encryption": ["api", "store/mvcc", "lib/grpc", "lib/cache", "lib/metrics", "lib/base"],
  apiserver: [
    "apiserver/encryption",
    "api/crd",
    "api/policies",
    "api/cel",
    "api",
    "store/mvcc",
    "lib/http",
    "lib/socket",
    "lib/websocket",
    "lib/cache",
    "lib/metrics",
    "lib/rpc",
    "lib/base",
    "lib/log-file",
    "lib/pki",
    "lib/web-assets",
  ],

  "control/controllers": ["api/client", "api/crd", "api/policies", "api", "lib/cache", "lib/base"],
  "control/scheduler": ["api/client", "api/cel", "api", "lib/cache", "lib/metrics", "lib/base"],

  "node/offline-mode": ["api/client", "api", "lib/linux", "lib/base"],
  "node/egress": ["api", "lib/base"],
  "node/network": ["lib/firewall", "lib/linux", "lib/netlink", "lib/base"],
  "node/runtime": [
    "node/network",
    "lib/scrub",
    "lib/tar",
    "lib/cache",
    "lib/grpc",
    "lib/spdy",
    "lib/linux",
    "lib/netlink",
    "lib/http",
    "lib/socket",
    "lib/base",
  ],
  "node/images": ["node/runtime", "api/client", "api", "lib/scrub", "lib/linux", "lib/base"],
  "node/kubelet": [
    "node/egress",
    "node/offline-mode",
    "lib/tar",
    "lib/spdy",
    "lib/pack",
    "node/runtime",
    "node/network",
    "api/client",
    "api",
    "lib/linux",
    "lib/grpc",
    "lib/pki",
    "lib/http",
    "lib/socket",
    "lib/websocket",
    "lib/cache",
    "lib/metrics",
    "lib/base",
  ],
  "node/proxy": ["api/client", "api", "lib/http", "lib/metrics", "lib/netlink", "lib/linux", "lib/socket", "lib/base"],
  "node/policy": ["api/client", "api", "lib/netlink", "lib/base"],
  "node/announcer": ["api/client", "api", "lib/linux", "lib/netlink", "lib/base"],
  "node/dns": ["api/client", "api", "lib/metrics", "lib/linux", "lib/netlink", "lib/socket", "lib/cache", "lib/base"],

  "cluster/certificates": ["api/client", "api", "store/cluster", "store/mvcc", "lib/pki", "lib/scrub", "lib/base"],
  "cluster/credential-rotation": [
    "cluster/certificates",
    "api/client",
    "api",
    "store/cluster",
    "store/mvcc",
    "lib/pki",
    "lib/base",
  ],
  "cluster/membership": [
    "cluster/certificates",
    "api/client",
    "api",
    "store/cluster",
    "store/member",
    "store/mvcc",
    "lib/pack",
    "lib/pki",
    "lib/base",
  ],
  "cluster/upgrade": [
    "lib/linux",
    "cluster/membership",
    "api/client",
    "api",
    "store/cluster",
    "store/member",
    "store/mvcc",
    "lib/base",
  ],
  "cluster/reverse-tunnel": ["api", "store/cluster", "lib/http", "lib/socket", "lib/linux", "lib/cache", "lib/base"],
  "cluster/users": ["api/client", "api", "store/cluster", "store/mvcc", "lib/pki", "lib/cache", "lib/base"],
  "cluster/api": [
    "cluster/users",
    "cluster/credential-rotation",
    "cluster/reverse-tunnel",
    "cluster/upgrade",
    "cluster/membership",
    "cluster/certificates",
    "apiserver",
    "api/client",
    "api",
    "store/cluster",
    "store/member",
    "store/mvcc",
    "lib/pki",
    "lib/router",
    "lib/base",
  ],

  "lab/sim": ["store/cluster", "store/member", "store/raft", "store/mvcc", "lib/base"],
  "lab/chaos": [
    "lab/sim",
    "store/etcd",
    "store/member",
    "store/mvcc",
    "lib/linux",
    "lib/netlink",
    "lib/pack",
    "lib/base",
  ],
  "lab/hollow": ["api/client", "api", "lib/base"],
  app: ["*"],
  "lab/library": [
    "app",
    "lib/cache",
    "lab/sim",
    "cluster/api",
    "cluster/membership",
    "node/kubelet",
    "node/runtime",
    "node/proxy",
    "node/dns",
    "node/egress",
    "control/controllers",
    "apiserver",
    "api/client",
    "api",
    "store/cluster",
    "store/member",
    "store/mvcc",
    "lib/http",
    "lib/websocket",
    "lib/pki",
    "lib/base",
  ],
  "lab/cluster-sim": ["lab/library", "lab/sim", "api", "lib/base"],
  "lab/bench": [
    "app",
    "lab/hollow",
    "control/controllers",
    "control/scheduler",
    "apiserver",
    "api/client",
    "api",
    "store/member",
    "store/mvcc",
    "lib/pki",
    "lib/base",
  ],

  dashboard: ["control/scheduler", "node/runtime", "api/client", "api", "lib/yaml", "lib/base"],

  cli: [
    "app",
    "cluster/api",
    "cluster/credential-rotation",
    "cluster/upgrade",
    "cluster/membership",
    "cluster/certificates",
    "lib/pki",
    "lab/sim",
    "lab/library",
    "lab/cluster-sim",
    "lab/chaos",
    "lab/bench",
    "control/scheduler",
    "node/runtime",
    "api/client",
    "api",
    "store/cluster-snapshot",
    "node/images",
    "lib/linux",
    "lib/spdy",
    "lib/tar",
    "lib/http",
    "lib/websocket",
    "lib/base",
  ],

  playground: ["cli", "dashboard", "lab/library", "control/scheduler", "api/client", "api", "lib/rpc", "lib/base"],
};

const features = readdirSync("src/features").filter((name) => !name.includes("."));

/** The features that import other features. A row may not name itself, or a row below it. */
const featureImports: Record<string, readonly string[]> = {
  monitoring: ["ingress", "releases"],
  alerts: ["monitoring"],
  replication: ["backup"],
  volumes: ["backup", "replication"],
  autoscaler: ["backup", "replication"],
  registry: ["releases"],
  migration: ["ingress"],
  health: ["backup", "volumes", "ingress", "migration", "monitoring"],
  compose: ["backup", "health", "ingress", "monitoring", "registry", "releases"],
  rotation: ["backup", "ingress"],
  deploy: ["health", "ingress", "releases"],
  local: ["compose", "ingress", "registry"],
  applications: ["backup", "compose", "deploy", "ingress", "monitoring", "releases", "replication"],
};

interface FeatureDirectory {
  /** The core layer in which the code runs. The code may import that layer, and whatever the layer may import. */
  readonly host: string;
  /** Additional core layers. */
  readonly layers?: readonly string[];
  /** The other subdirectories whose code it may import. */
  readonly imports: readonly string[];
}

/** The directories inside a feature, by where their code runs. */
const featureDirectories: Record<string, FeatureDirectory> = {
  restic: { host: "lib/linux", layers: ["lib/scrub"], imports: [] },
  acme: { host: "lib/base", imports: [] },
  api: { host: "api", layers: ["api/client", "api/cel"], imports: ["restic"] },
  problems: { host: "api", imports: ["api"] },
  apiserver: { host: "apiserver", imports: ["api"] },
  controllers: {
    host: "control/controllers",
    layers: ["control/scheduler", "lib/netlink"],
    imports: ["api", "problems", "restic", "acme"],
  },
  node: { host: "node/kubelet", imports: ["api", "restic"] },
  proxy: { host: "node/proxy", layers: ["node/egress", "lib/cache"], imports: ["api", "acme"] },
  server: { host: "node/images", imports: ["api"] },
  app: {
    host: "app",
    imports: ["restic", "acme", "api", "problems", "apiserver", "controllers", "node", "proxy", "server"],
  },
  cli: { host: "cli", imports: ["restic", "api", "problems", "controllers", "app"] },
  lab: { host: "lab/library", imports: ["api", "proxy"] },
  ui: { host: "dashboard", imports: ["api", "problems"] },
};

/** The directories in src/app. Each may import only those above it. Files directly in src/app come last. */
const appDirectories: readonly string[] = [
  "config",
  "components",
  "probation",
  "scrub",
  "admin-socket",
  "preflight",
  "conversion",
  "recovery",
  "checks",
  "subprocesses",
  "common",
  "worker",
  "server",
  "leader",
  "maintenance",
  "install",
  "envtest",
];

/**
 * The files with I/O, as globs below src/. Only these may use the system's clock, random numbers, disk, sockets and
 * processes. All other files also run in the simulator, and on Deno and Node.
 */
const filesWithIo: readonly string[] = [
  "api/client/{index,io}.ts",
  "apiserver/audit/open.ts",
  "apiserver/authn/token-signature.ts",
  "apiserver/discovery/storage-version-hash.ts",
  "apiserver/encryption/{ciphers,key-exchange,secretbox}.ts",
  "apiserver/gzip.ts",
  "apiserver/offload/{worker-thread,worker}.ts",
  "apiserver/listener/listen.ts",
  "apiserver/outbound/{http-transport,http-upgrade,kubelet-connector}.ts",
  "app/**",
  "cli/**",
  "cluster/certificates/certificate-source.ts",
  "cluster/membership/join-client.ts",
  "cluster/reverse-tunnel/{local-sockets,locate-server,sockets}.ts",
  "cluster/upgrade/{binaries,binary-store,state,upgrade-agent}.ts",
  "features/autoscaler/controllers/providers/**",
  "dashboard/browser/**",
  "features/*/{app,cli,ui}/**",
  "lab/bench/{control-plane,store,usage}.ts",
  "lab/chaos/**",
  "lab/library/platforms/**",
  "lab/sim/{run,simulate}.ts",
  "features/ingress/acme/dns-update.ts",
  "lib/base/{io,quiet-world}.ts",
  "lib/base/encoding/crc32.ts",
  "lib/base/net/{fetch-outside,proxy-option,reopen-listener}.ts",
  "lib/base/os/{disk-reserve,files,host-memory,mirror,owner,run-program,user-file}.ts",
  "lib/grpc/sockets/**",
  "lib/http/gzip.ts",
  "lib/http/sockets/**",
  "lib/linux/**",
  "lib/log-file/**",
  "lib/scrub/{file-digest,mirrored-file,quarantine}.ts",
  "lib/netlink/**",
  "lib/pki/**",
  "features/backup/restic/{cache,node-proxy,passwords,rest-server,runner,stall}.ts",
  "lib/rpc/io.ts",
  "lib/tar/{attributes,directory}.ts",
  "lib/web-assets/io.ts",
  "lib/socket/{byte-stream-of,is-issued-by,socket-writer}.ts",
  "node/announcer/neighbor-device.ts",
  "node/offline-mode/cache-directory.ts",
  "node/dns/{tcp-listener,udp-listener,upstream}.ts",
  "node/images/io.ts",
  "features/registry/server/{content,manifests,registry,repositories,uploads}.ts",
  "features/monitoring/node/logs/{archive,chunks,entry,extension,run-log,search,search-process,segment}.ts",
  "node/egress/io.ts",
  "lib/base/net/lookup.ts",
  "features/ingress/proxy/{io,listener/listener,filters/password-hashes}.ts",
  "node/kubelet/linux/**",
  "node/kubelet/server/{https-server,metrics-ports,sockets}.ts",
  "node/network/{docker-dns,network,pool,probe,router-settings,pod-veth}.ts",
  "node/network/cni/{attachments,cni-network,directories,execute,monitor,named-namespaces}.ts",
  "node/network/cni/{entry,built-in-plugin,veth-pair}.ts",
  "node/network/paths/{keys,probe-packet,probe-sockets,state-file,wireguard-go}.ts",
  "node/network/firewall/{firewall,firewalld,iptables,nftables}.ts",
  "node/policy/nft-policy-table.ts",
  "node/proxy/dataplanes/**",
  "node/proxy/health-check-ports.ts",
  "node/runtime/cri/{cri-runtime,pod-cgroups,streams}.ts",
  "node/runtime/docker/{daemon,docker-runtime,processes}.ts",
  "node/runtime/embedded/agent/**",
  "node/runtime/embedded/shim/**",
  "node/runtime/embedded/{cgroup,connection,device-cgroup,files}.ts",
  "node/runtime/images/{archive-writer,archive,blobs,build-self,digest,populate-volume,layered-rootfs,registry,service,store,tree-checksum,unpack,unpacker,untar}.ts",
  "node/runtime/logs/{log-files,read-cri-log}.ts",
  "node/runtime/streams/dial.ts",
  "node/runtime/usage/{open-files,process-usage,usage-reader}.ts",
  "node/runtime/{apparmor,node-stats,pinned-mounts,read-record,seccomp-profile,stopping}.ts",
  "playground/browser/**",
  "store/cluster-snapshot/{location,s3-bucket}.ts",
  "store/etcd/snapshot/sha256.ts",
  "store/history/archive/**",
  "features/monitoring/node/metrics/database.ts",
  "store/member/log/file-disk.ts",
  "store/member/peers/{peer-connection,tls-peers}.ts",
  "store/member/thread/{consensus-thread,consensus-worker}.ts",
];

/** Files that write, rename or sync without `lib/base/os/files.ts`, as globs below src/, grouped by reason. */
const filesWithRawWrites: Readonly<Record<string, readonly string[]>> = {
  "they implement durability, or stream data that they sync themselves": [
    "lib/base/os/{files,mirror}.ts",
    "lib/scrub/quarantine.ts",
    "lib/log-file/log-file.ts",
    "features/backup/restic/rest-server.ts",
    "features/replication/app/btrfs.ts",
    "cluster/upgrade/{binaries,upgrade-agent}.ts",
    "features/registry/server/uploads.ts",
    "node/kubelet/linux/storage/{host-directories,local-disk,tree/target-tree}.ts",
    "node/runtime/images/{blobs,populate-volume,store,untar}.ts",
    "store/member/log/file-disk.ts",
    "lib/tar/directory.ts",
    "features/volumes/cli/transfer/export.ts",
  ],
  "they write settings of the kernel": [
    "lib/linux/out-of-memory.ts",
    "lib/netlink/sysctl.ts",
    "node/kubelet/linux/storage/freezer{,.fixture}.ts",
    "node/runtime/embedded/{cgroup,device-cgroup,shim/pause}.ts",
  ],
  "their files describe processes or the kernel's state, and are made again after a reboot": [
    "app/config/data-directory/sockets-file.ts",
    "node/kubelet/linux/{atomic-volume,linux-host}.ts",
    "node/network/{pool,router-settings}.ts",
    "node/proxy/dataplanes/conntrack-settings.ts",
    "node/runtime/{docker/docker-runtime,logs/log-files,pinned-mounts}.ts",
    "node/runtime/embedded/{agent/sandbox,files,shim/helper-binaries,shim/spawn}.ts",
  ],
  "their files are temporary, or outputs of tools for development": [
    "app/preflight/preflight.ts",
    "features/health/app/checks/{disk,test-container/entry}.ts",
    "features/backup/{app/engine,app/last-backup,restic/runner}.ts",
    "cli/{arguments/release,copy/extract}.ts",
    "cli/commands/{changes/diff,changes/edit,node/envtest,node/image/local-images,other/bench/harness}.ts",
    "features/compose/cli/build-image.ts",
    "lab/**",
    "lib/{linux/remove-tree,web-assets/io}.ts",
    "node/runtime/images/archive.ts",
    "store/cluster-snapshot/location.ts",
  ],
};

/** Globals that only the files with I/O may use. */
const ambientGlobals = [
  "Bun",
  "Worker",
  "fetch",
  "process",
  "self",
  "setImmediate",
  "setInterval",
  "setTimeout",
] as const;

/** Expressions that only the files with I/O may use, and the alternative. They match code that `effectsOf` has prepared. */
const ambient: readonly { readonly pattern: RegExp; readonly instead: string }[] = [
  { pattern: /\bDate\.now\(|new Date\b(?!\()/, instead: "world.clock.now()" },
  { pattern: /\bperformance\.now\(/, instead: "world.clock.monotonicMs()" },
  { pattern: /\bMath\.random\(|\brandomUUID\(|\bgetRandomValues\(/, instead: "world.random" },
  { pattern: /\bambient\$set\w+/, instead: "world.clock.after" },
  { pattern: /\bambient\$(Bun|Worker|process|self)\b|\bglobalThis\b/, instead: "a file with I/O" },
  // The transpiler adds `bun:wrap` for `using`.
  { pattern: /from "(bun(:(?!wrap)\w+)?|node:(?!path)[\w/]+)"/, instead: "a file with I/O" },
  { pattern: /from "[^"]*\/io\.ts"/, instead: "a file with I/O" },
  { pattern: /\bambient\$fetch\b/, instead: "an injected Transport" },
];

/** Removes types and marks globals. Local variables with the name of a global are not marked. */
const marker = new Bun.Transpiler({
  loader: "ts",
  define: Object.fromEntries(ambientGlobals.map((name) => [name, `ambient$${name}`])),
});

/** Words that mark unfinished work. */
const leftovers = new RegExp(
  ["TO" + "DO", "FIX" + "ME", "X" + "XX", "HA" + "CK"].map((word) => `\\b${word}\\b`).join("|"),
);

/** Paths that documents mention but Git does not track: a generated file, and subdirectories of the data directory. */
const pathsOutsideOfGit: ReadonlySet<string> = new Set([
  "src/api/data/descriptions.generated.txt",
  "backups",
  "kubelet/logs",
  "kubelet/snapshots",
]);

interface SourceFile {
  readonly path: string;
  readonly directory: string;
  readonly text: string;
  readonly imports: readonly string[];
}

const sources = await readSources();
const production = sources.filter((file) => !isTest(file.path) && file.path.startsWith("src/"));

describe("repository conventions", () => {
  test("the layer table lists every src directory, and each layer depends only on earlier rows", () => {
    expect(production.filter((file) => !file.directory).map((file) => file.path)).toEqual([]);
    const directories = Object.keys(layers);
    const upwards = directories.flatMap((directory, row) =>
      (layers[directory] ?? [])
        .filter((target) => target !== "*" && !directories.slice(0, row).includes(target))
        .map((target) => `${directory} → ${target}`),
    );
    expect(upwards).toEqual([]);
  });

  test("directories are deleted with mount-safe removeTree, unless the code has just created them", () => {
    const withOwnTrees = [
      "cli/commands/{changes/diff,changes/edit,cluster/upgrade,other/bench/harness,other/chaos/harness}.ts",
      "features/volumes/cli/transfer/export.ts",
      "lab/{chaos/component-faults,library/platforms/https-listener}.ts",
      "lib/{base/io,scrub/quarantine,web-assets/io}.ts",
      "node/kubelet/linux/atomic-volume.ts",
      "node/runtime/images/archive.ts",
      "store/cluster-snapshot/location.ts",
    ].flatMap((pattern) => alternatives(`src/${pattern}`));
    const removing = production.filter(({ text }) => /\brm(Sync)?\(.*recursive: true/.test(text));
    expect(removing.map(({ path }) => path).filter((path) => !withOwnTrees.includes(path))).toEqual([]);
  });

  test("directories import only what the layer table allows", () => {
    const wrong: string[] = [];
    for (const file of production) {
      const layer = hostOf(file.path) ?? file.directory;
      const allowed = [
        ...(layers[layer] ?? []),
        ...(featureDirectories[featureOf(file.path)?.subdirectory ?? ""]?.layers ?? []),
      ];
      for (const target of file.imports.filter((each) => !isOfFeatures(each))) {
        const directory = directoryOf(target);
        if (directory === layer || allowed.includes("*") || allowed.includes(directory)) continue;
        wrong.push(`${file.path} imports ${target}`);
      }
    }
    expect(wrong).toEqual([]);
  });

  test("imports follow the layer order in the ARCHITECTURE.md diagram", async () => {
    const [, diagram = ""] = /```text\n(cmd\b[^`]*)/.exec(await Bun.file("ARCHITECTURE.md").text()) ?? [];
    const rows = diagram.split("\n").map((line) => line.split("│")[0].trim().split(/ +/));
    const layerOf = (path: string) => path.replace(/^src\//, "").split("/")[0];
    const rowOf = (path: string) => rows.findIndex((row) => row.includes(layerOf(path)));
    expect(production.filter(({ path }) => rowOf(path) < 0).map(({ path }) => path)).toEqual([]);
    const goesDown = (from: string, to: string) => layerOf(to) === layerOf(from) || rowOf(to) > rowOf(from);
    expect(wrongImports(production, (target, { path }) => !goesDown(path, target))).toEqual([]);
  });

  test("features import each other without cycles, and only code that can run in the same environment", () => {
    const names = Object.keys(featureImports);
    const upwards = names.filter((name, row) => featureImports[name]!.some((each) => names.includes(each, row)));
    expect(upwards).toEqual([]);
    const files = production.filter(({ path }) => featureOf(path) !== undefined);
    expect(files.filter(({ path }) => hostOf(path) === undefined).map(({ path }) => path)).toEqual([]);
    const wrong = wrongImports(files, (target, { path }) => {
      const from = featureOf(path)!;
      const to = featureOf(target);
      if (to === undefined) return false;
      const isKnown = to.name === from.name || featureImports[from.name]?.includes(to.name);
      return (
        !isKnown ||
        (to.subdirectory !== from.subdirectory &&
          !featureDirectories[from.subdirectory]!.imports.includes(to.subdirectory))
      );
    });
    expect(wrong).toEqual([]);
  });

  test("other directories are only imported through index.ts, io.ts, entry.ts, public.ts or generated types", () => {
    const publicFiles = /\/(index|io|entry|public)\.ts$|^src\/api\/types\//;
    const wrong = wrongImports(production, (target, { directory }) => {
      // Other tests restrict who may import a feature.
      if (isOfFeatures(target) || publicFiles.test(target)) return false;
      return directoryOf(target) !== directory;
    });
    expect(wrong).toEqual([]);
  });

  test("compose, deploy and releases are imported only through their entry files", () => {
    const wrong = wrongImports(production, (target, { path }) => {
      const name = featureOf(target)?.name ?? "";
      return (
        /^(compose|deploy|releases)$/.test(name) &&
        featureOf(path)?.name !== name &&
        !/\/(index|entry|public)\.ts$/.test(target)
      );
    });
    expect(wrong).toEqual([]);
  });

  test("imports from other directories are subpath imports, and no relative import climbs three levels", () => {
    const wrong = production.flatMap(({ path, directory, text }) =>
      specifiersOf(text)
        .filter((specifier) => specifier.startsWith(".") && resolveImport(path, specifier).startsWith("src/"))
        .filter(
          (specifier) => specifier.startsWith("../../../") || directoryOf(resolveImport(path, specifier)) !== directory,
        )
        .map((specifier) => `${path} imports ${specifier}`),
    );
    expect(wrong).toEqual([]);
  });

  test("host components and host functions are in `*.host.ts` modules, and other components are not", () => {
    const wrong = production.filter(({ path, text }) =>
      (path.endsWith(".host.ts") ? /= defineComponent\(/ : /= (defineHostComponent|defineHostFunction)\(/).test(
        stripComments(text),
      ),
    );
    expect(wrong.map(({ path }) => path)).toEqual([]);
  });

  test("there are no import cycles, including type-only and dynamic imports", () => {
    expect(circlesIn(new Map(production.map(({ path, imports }) => [path, imports])))).toEqual([]);
  });

  test("src/app directories import only earlier directories", () => {
    const rankOf = (path: string): number => {
      const [directory = "", ...below] = path.split("/").slice(2);
      return below.length === 0 ? appDirectories.length : appDirectories.indexOf(directory);
    };
    const files = production.filter(({ directory }) => directory === "app");
    expect(files.filter(({ path }) => rankOf(path) < 0).map(({ path }) => path)).toEqual([]);
    const wrong = files.flatMap(({ path, imports }) =>
      imports
        .filter((target) => directoryOf(target) === "app" && rankOf(target) > rankOf(path))
        .map((target) => `${path} imports ${target}`),
    );
    expect(wrong).toEqual([]);
  });

  test("only the listed files use the system's clock, random numbers, disk, sockets and processes", () => {
    const globs = filesWithIo.map((pattern) => new Glob(pattern));
    const wrong: string[] = [];
    for (const file of production) {
      if (globs.some((glob) => glob.match(file.path.slice("src/".length)))) continue;
      wrong.push(...effectsOf(file).map((effect) => `${file.path}: ${effect}`));
    }
    expect(wrong).toEqual([]);
  });

  test("every glob in the I/O allow list matches a file that performs I/O", () => {
    const patterns = filesWithIo.filter((pattern) => !pattern.startsWith("features/*/")).flatMap(alternatives);
    const wrong = patterns.filter((pattern) => {
      const files = production.filter((file) => new Glob(pattern).match(file.path.slice("src/".length)));
      return !files.some((file) => effectsOf(file).length > 0);
    });
    expect(wrong).toEqual([]);
  });

  test("persistent state is written through lib/base/os/files.ts", () => {
    const globs = Object.values(filesWithRawWrites).flatMap((patterns) => patterns.map((each) => new Glob(each)));
    const functions =
      /\b(?:(?:writeFile|appendFile|copyFile|cp|rename|link|fsync|fdatasync)(?:Sync)?|createWriteStream)\b/;
    const writesRaw = (code: string): boolean =>
      /\bBun\.write\((?!Bun\.stdout)/.test(code) ||
      [...code.matchAll(/import ([^;]*) from "node:fs(?:\/promises)?"/g)].some(([, names = ""]) =>
        functions.test(names.includes("*") ? code : names),
      );
    const wrong = production
      .filter(({ text }) => text.includes('"node:fs') || text.includes("Bun.write("))
      .filter(({ path }) => !globs.some((glob) => glob.match(path.slice("src/".length))))
      .filter(({ text }) => writesRaw(stripComments(text)));
    expect(wrong.map(({ path }) => path)).toEqual([]);
  });

  test("the I/O check ignores local variables, types and comments", () => {
    const effects = (text: string) => effectsOf({ text });
    expect(effects("export const pid = process.pid;")).toEqual(["process (use a file with I/O)"]);
    expect(effects("export const f = (fetch: () => void) => fetch();")).toEqual([]);
    expect(effects("export function f(plan: any) { const { process } = plan; return process.argv; }")).toEqual([]);
    expect(effects('import type { Socket } from "bun"; export let socket: Socket;')).toEqual([]);
    expect(effects("/** setTimeout(f) */ export const at = new Date(0);")).toEqual([]);
    expect(effects("export const at = new Date();")).toEqual(["new Date (use world.clock.now())"]);
    expect(effects("export const after = setTimeout;")).toEqual(["setTimeout (use world.clock.after)"]);
  });

  test("module-level string-keyed tables use Map or `lookupTable` to avoid prototype keys", () => {
    const declaration =
      /^(export )?const (\w+): (?:Readonly<|Partial<|\s)*(?:Record<\s*string,|\{ (?:readonly )?\[\w+: string\])/gm;
    const wrong = production.flatMap(({ path, text }) =>
      [...text.matchAll(declaration)]
        .filter(([, isExported, name]) => isExported || new RegExp(`\\b${name}\\[| in ${name}\\b`).test(text))
        .map(([, , name]) => `${path}: ${name}`),
    );
    expect(wrong).toEqual([]);
  });

  test("no code matches on error message text", () => {
    const pattern = /\.message\s*(?:\.(?:includes|startsWith|endsWith|match|search|indexOf)\(|[!=]==\s*["'`]\w)/;
    const wrong = production.filter((file) => pattern.test(stripComments(file.text)));
    expect(wrong.map((file) => file.path)).toEqual([]);
  });

  test("only lib/metrics writes Prometheus' text format", () => {
    const writers = production.filter((file) => /# (TYPE|HELP) /.test(file.text));
    expect(writers.map((file) => file.path)).toEqual(["src/lib/metrics/text-format.ts"]);
  });

  test("only api/kubelet builds nodes/proxy URLs", () => {
    const builders = production.filter(({ text }) => /nodes\/\$\{.*\}\/proxy/.test(text));
    expect(builders.map(({ path }) => path)).toEqual(["src/api/kubelet/route.ts"]);
  });

  test("no markers of unfinished work", () => {
    expect(sources.filter((file) => leftovers.test(file.text)).map((file) => file.path)).toEqual([]);
  });

  test("no skipped or focused tests without a condition", () => {
    const pattern = /\b(test|describe|it)\.(only|todo|skip)\(/;
    const wrong = sources.filter((file) => isTest(file.path) && pattern.test(stripComments(file.text)));
    expect(wrong.map((file) => file.path).filter((path) => path !== "test/tidy.test.ts")).toEqual([]);
  });

  test("promise assertions are awaited", () => {
    const pattern = /^\s*expect\([^;]*?\)\s*\.(?:rejects|resolves)\b/m;
    const wrong = sources.filter((file) => isTest(file.path) && pattern.test(stripComments(file.text)));
    expect(wrong.map((file) => file.path)).toEqual([]);
  });

  test("`void` hides no assignment, condition or `await`", () => {
    // `void (async () => …)()` and `void (a ?? b).then(…)` detach a promise, and are allowed.
    const pattern = /(?:=>|\breturn)\s+void \((?!async )/;
    expect(sources.filter((file) => pattern.test(stripComments(file.text))).map((file) => file.path)).toEqual([]);
  });

  test("no literal is spread into another, which would hide misspelled fields from the compiler", () => {
    const pattern = /\.\.\.\{\s*[\w.]/;
    expect(sources.filter((file) => pattern.test(stripComments(file.text))).map((file) => file.path)).toEqual([]);
  });

  test("no declaration destructures an array literal to declare several variables", () => {
    const pattern = /\b(?:const|let) \[\w+(?:, \w+)+\] = \[(?:[^[\]]|\[[^[\]]*\])*\](?:;| as )/;
    expect(sources.filter((file) => pattern.test(stripComments(file.text))).map((file) => file.path)).toEqual([]);
  });

  test("documentation links point to existing files and headings", async () => {
    const directories = ["*", "docs/**/*", "src/**/*", "test/**/*", "bench/**/*"];
    const paths = directories.flatMap((directory) => [...new Glob(`${directory}.md`).scanSync()]);
    const broken: string[] = [];
    for (const path of paths) {
      for (const [, file, heading] of (await Bun.file(path).text()).matchAll(/\]\(([^)\s#]*)#?([^)\s]*)[^)]*\)/g)) {
        if (/^\w+:/.test(file!)) continue;
        const target = file ? posix.join(posix.dirname(path), file) : path;
        if ((await exists(target)) && (!heading || (await anchorsOf(target)).includes(heading))) continue;
        broken.push(`${path}: ${file}#${heading}`);
      }
    }
    expect(broken).toEqual([]);
  });

  test("paths in ARCHITECTURE.md and in the READMEs of src exist", async () => {
    const files = ["src", "cmd", "test", "bench", "scripts", "docs"].flatMap((directory) => [
      ...new Glob(`${directory}/**`).scanSync(),
    ]);
    const missing: string[] = [];
    for (const document of ["ARCHITECTURE.md", ...new Glob("src/**/README.md").scanSync()]) {
      const directory = posix.dirname(document);
      const below = files.filter((file) => directory === "." || file.startsWith(`${directory}/`));
      for (const path of pathsIn(await Bun.file(document).text())) {
        // A path may omit the directories between the document and the file.
        if (pathsOutsideOfGit.has(path) || below.some((file) => `/${file}/`.includes(`/${path}/`))) continue;
        const candidates = [directory, posix.dirname(directory), "src", "."].map((base) =>
          exists(posix.join(base, path)),
        );
        if (!(await Promise.all(candidates)).includes(true)) missing.push(`${document}: ${path}`);
      }
    }
    expect(missing).toEqual([]);
  });

  test("pages that the code names exist, with their headings", async () => {
    const broken: string[] = [];
    for (const path of new Glob("{src,cmd,scripts,bench,test}/**/*.{ts,tsx,sh,go,c}").scanSync()) {
      const pattern = /(?<![\w/-])(docs\/[\w-]+\/[\w-]+\.md)(?:#([\w-]+))?/g;
      for (const [text, file, heading] of (await Bun.file(path).text()).matchAll(pattern)) {
        if (!(await exists(file!)) || (heading && !(await anchorsOf(file!)).includes(heading)))
          broken.push(`${path}: ${text}`);
      }
    }
    expect(broken).toEqual([]);
  });

  test("every directory of src has a README", async () => {
    const missing: string[] = [];
    for (const directory of [...Object.keys(layers), ...features.map((name) => `features/${name}`)]) {
      if (!(await Bun.file(`src/${directory}/README.md`).exists())) missing.push(directory);
    }
    expect(missing).toEqual([]);
  });
});

/** Returns the anchors of a Markdown file's headings, as GitHub derives them. */
async function anchorsOf(path: string): Promise<readonly string[]> {
  const headings = (await Bun.file(path).text()).matchAll(/^#+ (.*)$/gm);
  return [...headings].map(([, text = ""]) =>
    text
      .toLowerCase()
      .replace(/[^\w\- ]/g, "")
      .replaceAll(" ", "-"),
  );
}

/** Returns a document's code spans that name a source file, end with a slash, or start with a repository directory. */
function pathsIn(markdown: string): readonly string[] {
  const layerNames = Object.keys(layers).map((directory) => directory.split("/")[0]);
  const starts = new Set(["src", "cmd", "test", "scripts", ...layerNames].map((directory) => `${directory}/`));
  return [...markdown.matchAll(/`([\w.][\w./-]*)`/g)]
    .map(([, span = ""]) => span)
    .filter(
      (span) => /\w\.(tsx?|md|css|jsonl)$|^[\w/-]+\/$/.test(span) || starts.has(span.slice(0, span.indexOf("/") + 1)),
    )
    .map((path) => path.replace(/\/$/, ""));
}

async function readSources(): Promise<readonly SourceFile[]> {
  const files: SourceFile[] = [];
  for (const pattern of [
    "src/**/*.{ts,tsx}",
    "cmd/**/*.{ts,tsx}",
    "test/**/*.ts",
    "bench/**/*.ts",
    "scripts/**/*.ts",
  ]) {
    for await (const path of new Glob(pattern).scan(".")) {
      const text = await Bun.file(path).text();
      files.push({ path, directory: directoryOf(path), text, imports: importsOf(path, text) });
    }
  }
  return files.sort((a, b) => (a.path < b.path ? -1 : 1));
}

/** Returns each import cycle as a list of files. The search is depth-first, and follows each import once. */
function circlesIn(imports: ReadonlyMap<string, readonly string[]>): readonly (readonly string[])[] {
  const circles: (readonly string[])[] = [];
  const done = new Set<string>();
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) return void circles.push([...path.slice(path.indexOf(file)), file]);
    if (done.has(file)) return;
    for (const target of imports.get(file) ?? []) visit(target, [...path, file]);
    done.add(file);
  };
  for (const file of imports.keys()) visit(file, []);
  return circles;
}

/**
 * `src/store/raft/log.ts` → `store/raft`; `src/api/meta/labels.ts` → `api`; "" if the table has no row for the file.
 */
function directoryOf(path: string): string {
  const parts = path.split("/").slice(1, -1);
  if (isOfFeatures(path)) return features.includes(parts[1]!) ? `features/${parts[1]}` : "";
  const candidates = [parts.slice(0, 2).join("/"), parts[0] ?? ""];
  return candidates.find((directory) => directory in layers) ?? "";
}

function isOfFeatures(path: string): boolean {
  return path.startsWith("src/features/");
}

/** `src/features/backup/cli/list.ts` → `{ name: "backup", subdirectory: "cli" }`. */
function featureOf(path: string): { readonly name: string; readonly subdirectory: string } | undefined {
  const [, , name = "", subdirectory = ""] = path.split("/");
  return isOfFeatures(path) ? { name, subdirectory } : undefined;
}

/** Returns the core layer in which a feature's file runs. */
function hostOf(path: string): string | undefined {
  return featureDirectories[featureOf(path)?.subdirectory ?? ""]?.host;
}

function wrongImports(files: readonly SourceFile[], isWrong: (target: string, file: SourceFile) => boolean): string[] {
  return files.flatMap((file) =>
    file.imports.filter((target) => isWrong(target, file)).map((target) => `${file.path} imports ${target}`),
  );
}

function loaderOf(path: string): "ts" | "tsx" {
  return path.endsWith(".tsx") ? "tsx" : "ts";
}

function effectsOf({ text, path = "" }: { readonly text: string; readonly path?: string }): readonly string[] {
  const code = marker.transformSync(text, loaderOf(path));
  return ambient.flatMap(({ pattern, instead }) => {
    const found = code.match(pattern);
    return found ? [`${found[0].replace("ambient$", "")} (use ${instead})`] : [];
  });
}

/** `a/{b,c}.ts` → `a/b.ts`, `a/c.ts`. */
function alternatives(pattern: string): readonly string[] {
  const [whole, list = ""] = /\{([^}]*)\}/.exec(pattern) ?? [];
  return whole ? list.split(",").map((each) => pattern.replace(whole, each)) : [pattern];
}

/** Returns the files in src and cmd that a file imports, including dynamic and type-only imports. */
function importsOf(path: string, text: string): readonly string[] {
  return specifiersOf(text)
    .map((specifier) => resolveImport(path, specifier))
    .filter((target) => /^(src|cmd)\//.test(target));
}

function specifiersOf(text: string): readonly string[] {
  return [...stripComments(text).matchAll(/(?<!\.)\b(?:from|import)\s*\(?\s*"([.#][^"]+)"/g)].map(
    (match) => match[1] ?? "",
  );
}

/** `#api/index.ts` → `src/api/index.ts`, by the subpath imports of package.json. */
function resolveImport(importer: string, specifier: string): string {
  if (specifier.startsWith(".")) return posix.join(posix.dirname(importer), specifier);
  const [layer, ...rest] = specifier.split("/");
  const targets: Readonly<Record<string, string>> = subpathImports;
  return posix.normalize(targets[`${layer}/*`]?.replace("*", rest.join("/")) ?? specifier);
}

function stripComments(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\//g, "").replace(/(^|[^:"'`])\/\/.*$/gm, "$1");
}

function isTest(path: string): boolean {
  return path.endsWith(".test.ts") || path.startsWith("test/");
}
