/** Builds the test binaries, and the binaries for their images, from Go modules into .cache/tools. */
import { existsSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { findGo } from "../go-binaries.ts";
import { mustRun } from "../run.ts";

/** The Kubernetes release whose test suite is run. */
export const suiteVersion = "v1.37.2";

/** Cache directory for the binaries, the Go module that builds them, and the image layers. */
export const suiteCache = resolve(import.meta.dir, "..", "..", ".cache", "tools", `conformance-${suiteVersion}`);

/** Symlink to the `k8s.io/kubernetes` source, which contains data files for some images. */
export const upstreamSource = join(suiteCache, "source");

/** The other suites' modules. Building them with `suiteVersion`'s libraries saves most of the build time. */
const otherModules = [
  "sigs.k8s.io/gateway-api@v1.6.3",
  "sigs.k8s.io/gateway-api/conformance@v1.6.3",
  "github.com/mattfenwick/cyclonus@v0.5.6",
];

/** Arguments to `go` that build each binary. */
const suiteRecipes = {
  "e2e.test": ["test", "-c", "-vet=off", "k8s.io/kubernetes/test/e2e"],
  ginkgo: ["build", "github.com/onsi/ginkgo/v2/ginkgo"],
  "gateway.test": ["test", "-c", "-vet=off", "sigs.k8s.io/gateway-api/conformance"],
  "cyclonus-batches": ["build", join(import.meta.dir, "cyclonus.go")],
} as const;

const commonRecipes = {
  kubectl: ["build", "k8s.io/kubernetes/cmd/kubectl"],
  agnhost: ["build", "k8s.io/kubernetes/test/images/agnhost"],
  nnp: ["build", "k8s.io/kubernetes/test/images/nonewprivs"],
  consumer: ["build", "k8s.io/kubernetes/test/images/resource-consumer"],
  "consume-cpu": ["build", "k8s.io/kubernetes/test/images/resource-consumer/consume-cpu"],
  "sample-apiserver": ["build", "k8s.io/sample-apiserver"],
  "echo-basic": ["build", "sigs.k8s.io/gateway-api/conformance/echo-basic"],
  "cyclonus-worker": ["build", join(import.meta.dir, "cyclonus-worker.go")],
  pause: ["build", join(import.meta.dir, "pause.go")],
} as const;

/** Binaries that every suite needs: kubectl, and those inside the images. */
export const commonBinaries = Object.keys(commonRecipes) as readonly UpstreamBinary[];

/** Binaries for a complete upstream cluster, used by `bench/upstream.ts`. */
export const clusterBinaries = [
  "kubeadm",
  "kube-apiserver",
  "kube-controller-manager",
  "kube-scheduler",
  "kubelet",
  "kube-proxy",
  "etcd",
] as const;

export type UpstreamBinary = keyof typeof suiteRecipes | keyof typeof commonRecipes | (typeof clusterBinaries)[number];

const recipes: Readonly<Partial<Record<UpstreamBinary, readonly [string, ...string[]]>>> = {
  ...suiteRecipes,
  ...commonRecipes,
  // Debian's etcd is too old for the flags that kubeadm writes.
  etcd: ["build", "go.etcd.io/etcd/server/v3"],
};

const goEnvironment = {
  CGO_ENABLED: "0",
  GOFLAGS: "-buildvcs=false -mod=mod -gcflags=all=-dwarf=false",
  GOTOOLCHAIN: "local",
};

/** Returns the path at which `ensureUpstreamBinaries` stores a binary. */
export const upstreamBinaryPath = (binary: UpstreamBinary): string => join(suiteCache, "bin", binary);

/** Builds the binaries that are not cached. Rejects with the `go` output on failure. */
export async function ensureUpstreamBinaries(wanted: readonly UpstreamBinary[]): Promise<void> {
  const missing = wanted.filter((binary) => !existsSync(upstreamBinaryPath(binary)));
  if (missing.length === 0) return;
  const go = await findGo();
  const module = await ensureModule(go);
  await mustRun([go, "mod", "edit", ...otherModules.map((each) => `-require=${each}`)], {
    cwd: module,
    env: goEnvironment,
  });
  for (const binary of missing) {
    console.log(`building ${binary}`);
    const [verb, ...words] = recipes[binary] ?? ["build", `k8s.io/kubernetes/cmd/${binary}`];
    const unfinished = `${upstreamBinaryPath(binary)}.part`;
    await mustRun([go, verb, "-o", unfinished, `-ldflags=${linkerFlags()}`, ...words], {
      cwd: module,
      env: goEnvironment,
    });
    renameSync(unfinished, upstreamBinaryPath(binary));
  }
}

/**
 * `k8s.io/kubernetes` replaces its libraries with staging directories that are not part of the module, so a dependent
 * module must replace them with their releases.
 */
async function ensureModule(go: string): Promise<string> {
  const module = join(suiteCache, "module");
  if (existsSync(upstreamSource)) return module;
  mkdirSync(module, { recursive: true });
  const download = [go, "mod", "download", "-json", `k8s.io/kubernetes@${suiteVersion}`];
  const { Dir } = JSON.parse(await mustRun(download, { cwd: module, env: goEnvironment })) as { Dir: string };
  const upstream = readFileSync(join(Dir, "go.mod"), "utf8");
  const libraries = [...upstream.matchAll(/^\s*(\S+) => \.\/staging\//gm)].map(([, name]) => name);
  const lines = [
    "module conformance",
    /^go .*$/m.exec(upstream)![0],
    `require k8s.io/kubernetes ${suiteVersion}`,
    ...libraries.map((name) => `replace ${name} => ${name} ${suiteVersion.replace("v1.", "v0.")}`),
  ];
  writeFileSync(join(module, "go.mod"), `${lines.join("\n")}\n`);
  symlinkSync(Dir, upstreamSource);
  return module;
}

/** Returns the linker flags that set the version of upstream's binaries. */
function linkerFlags(): string {
  const [major, minor] = suiteVersion.slice(1).split(".");
  const values = Object.entries({ gitVersion: suiteVersion, gitMajor: major, gitMinor: minor });
  const packages = ["k8s.io/component-base/version", "k8s.io/client-go/pkg/version"];
  return ["-s -w", ...packages.flatMap((path) => values.map(([name, value]) => `-X ${path}.${name}=${value}`))].join(
    " ",
  );
}
