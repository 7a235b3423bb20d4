/** Lists the third-party components in the binaries, as license notices and as a CycloneDX SBOM. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { kubernetesTag } from "#api/index.ts";
import { packages } from "../../package-lock.json";
import { devDependencies } from "../../package.json";

export interface SbomComponent {
  readonly type: "library" | "data";
  readonly name: string;
  readonly version?: string;
  /** SPDX license expression. */
  readonly license: string;
  /** Package URL, which scanners use to identify the component. */
  readonly purl: string;
  /** Text that must be distributed with every copy. */
  readonly notice: string;
}

/** The build reads schemas and descriptions from these projects. */
const data: readonly SbomComponent[] = [
  { name: "Kubernetes", version: kubernetesTag, purl: `pkg:golang/k8s.io/api@${kubernetesTag.replace("v1", "v0")}` },
  { name: "Kubernetes Gateway API", purl: "pkg:golang/sigs.k8s.io/gateway-api" },
  { name: "Compose Specification", purl: "pkg:github/compose-spec/compose-spec" },
].map((each) => ({
  ...each,
  type: "data",
  license: "Apache-2.0",
  notice: `The programs contain schemas by the authors of this project. The file LICENSE has the text of their licence.`,
}));

interface Locked {
  readonly version: string;
  readonly license?: string;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
}

/**
 * The dependencies that no binary contains. package.json cannot tell them apart: it lists everything under
 * `devDependencies`, so that npm installs nothing beside the binary.
 */
const developmentTools: readonly (keyof typeof devDependencies)[] = [
  "@grpc/grpc-js",
  "@kubernetes/client-node",
  "@observablehq/plot",
  "@types/bun",
  "@types/dns-packet",
  "@types/dockerode",
  "axe-core",
  "diff",
  "dns-packet",
  "fast-check",
  "highlight.js",
  "knip",
  "linkedom",
  "oxc-parser",
  "oxlint",
  "oxlint-tsgolint",
  "playwright-core",
  "rfc6902",
  "typescript",
];

/** Returns the lock file's entries for the other dependencies and all that they need, by directory. */
function findRuntimePackages(): ReadonlyMap<string, Locked> {
  const locked: Readonly<Record<string, Locked>> = packages;
  const found = new Map<string, Locked>();
  const visit = (name: string, parent: string): void => {
    const directory = join(parent, "node_modules", name);
    const entry = locked[directory];
    if (entry === undefined && parent !== ".") return visit(name, dirname(parent));
    if (entry === undefined || found.has(directory)) return;
    found.set(directory, entry);
    const needed = { ...entry.dependencies, ...entry.optionalDependencies, ...entry.peerDependencies };
    for (const each of Object.keys(needed)) visit(each, directory);
  };
  for (const name of new Set(Object.keys(devDependencies)).difference(new Set(developmentTools))) visit(name, ".");
  return found;
}

/** Lists every installed package that is needed at run time. The compiler leaves out the code of some of them. */
export function findSbomComponents(): readonly SbomComponent[] {
  const found = new Map<string, SbomComponent>();
  for (const [directory, { version, license }] of findRuntimePackages()) {
    const name = directory.split("node_modules/").at(-1)!;
    if (name.startsWith("@oven/") || !existsSync(directory)) continue;
    const purl = `pkg:npm/${name.replace("@", "%40")}@${version}`;
    const notice = name === "bun" ? noticeOfBun(version) : noticeIn(directory);
    found.set(purl, { type: "library", name, version, purl, notice, license: license ?? olderLicenseIn(directory) });
  }
  return [...found.values(), ...data];
}

/**
 * Bun's own package has no license notice. Its types package has one, which covers linked libraries such as
 * JavaScriptCore (LGPL).
 */
const noticeOfBun = (version: string): string =>
  `The source of this version is at https://github.com/oven-sh/bun/tree/bun-v${version}.\n\n` +
  readFileSync("node_modules/bun-types/docs/project/license.mdx", "utf8").replace(/^---[^]*?---\s*/, "");

function noticeIn(directory: string): string {
  const files = readdirSync(directory, { withFileTypes: true })
    .filter((each) => each.isFile() && /^(licen[cs]e|copying|notice|copyright)/i.test(each.name))
    .map(({ name }) => name);
  const texts = files.toSorted().map((name) => readFileSync(join(directory, name), "utf8").trim());
  return texts.join("\n\n") || "The package names its license, but includes no license file.";
}

/**
 * Reads the deprecated `licenses` field. Throws if it is missing, because code without a known license must not be
 * published.
 */
function olderLicenseIn(directory: string): string {
  const { licenses } = JSON.parse(readFileSync(join(directory, "package.json"), "utf8")) as {
    licenses?: { type: string }[];
  };
  if (!licenses?.length) throw new Error(`${directory} names no licence`);
  return licenses.map(({ type }) => type).join(" OR ");
}

export function formatNotices(components: readonly SbomComponent[]): string {
  const rule = "=".repeat(80);
  const sections = components.map(
    ({ name, version, license, notice }) =>
      `${rule}\n${name}${version ? ` ${version}` : ""} (${license})\n${rule}\n\n${notice}\n`,
  );
  return ["kubun contains the following work of others.\n", ...sections].join("\n");
}

export function formatCycloneDx(
  components: readonly SbomComponent[],
  { version, time }: { version: string; time: Date },
): string {
  const document = {
    bomFormat: "CycloneDX",
    specVersion: "1.6",
    version: 1,
    metadata: { timestamp: time, component: { type: "application", name: "kubun", version } },
    components: components.map((each) => ({
      type: each.type,
      name: each.name,
      version: each.version,
      purl: each.purl,
      licenses: [{ expression: each.license }],
    })),
  };
  return `${JSON.stringify(document, null, 2)}\n`;
}
