/**
 * Regenerates everything derived from the Kubernetes release in src/api/release.ts, and tests the result: `npm run
 * upstream`. See docs/reference/kubernetes-versions.md.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { kubernetesRelease, kubernetesTag } from "#api/release.ts";
import { readUpstreamData } from "./upstream/upstream-data.ts";
import { downloadModules } from "./upstream/modules.ts";
import { generateTypeData } from "./upstream/type-data.ts";

const root = join(import.meta.dir, "..");
const modules = "kubernetes api apimachinery apiserver apiextensions-apiserver kube-aggregator metrics".split(" ");

/** The types are printed by a second process, because this one has loaded the type data that it replaces. */
async function writeTypes(): Promise<void> {
  const { generateTypes } = await import("./upstream/types.ts");
  const files = generateTypes();
  const dir = join(root, "src/api/types");
  rmSync(dir, { recursive: true });
  mkdirSync(dir);
  for (const [file, text] of files) writeFileSync(join(dir, file), text);
}

function runBun(words: readonly string[], env: Readonly<Record<string, string>> = {}): void {
  const { exitCode } = Bun.spawnSync([process.execPath, ...words], {
    cwd: root,
    env: { ...process.env, ...env },
    stdio: ["ignore", "inherit", "inherit"],
  });
  if (exitCode !== 0) process.exit(exitCode);
}

async function main(): Promise<void> {
  const locate = await downloadModules(kubernetesTag, modules);
  const metadata = readUpstreamData(locate, await downloadModules(`v1.${kubernetesRelease.minor - 1}.0`, ["api"]));
  writeFileSync(join(root, "test/testdata/upstream.json"), `${JSON.stringify(metadata, undefined, 2)}\n`);
  writeFileSync(join(root, "src/api/data/kubernetes-types.jsonl"), generateTypeData(locate, metadata.featureGates.off));
  runBun([import.meta.path, "--types"]);
  runBun(["scripts/build-descriptions.ts"]);
  const tests = ["test/api-fixtures.test.ts", "test/upstream.test.ts", "test/conformance/admission"];
  runBun(["test", "--timeout", "60000", ...tests], { KUBUN_FIXTURES: locate("api/testdata/HEAD") });
}

await (process.argv.includes("--types") ? writeTypes() : main());
