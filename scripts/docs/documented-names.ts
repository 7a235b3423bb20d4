/** Finds public names without a declaration or a prefix of kubun's: those that the user documentation shows. */
import { readFileSync } from "node:fs";

const patterns: Readonly<Record<string, RegExp>> = {
  env: /\b(?:[A-Z]+(?:_[A-Z0-9]+)+|KUBECONFIG|EDITOR)\b/g,
  // Annotations and labels of Kubernetes and of other projects, which kubun reads or sets.
  "foreign-key": /(?<=`)(?![\w.]*kubun\.dev)[\w.-]+\.io\/(?!v\d)[\w.-]*\w/g,
  metric: /\b(?:aggregator|apiserver|container|etcd|kubelet|scheduler|workqueue)(?:_[a-z]+){2,}/g,
  object: /(?<![\w.-])kubun(?:-[a-z]+)+/g,
  // Reasons, conditions, admission plugins and other enumerated values.
  value: /(?<=`)(?:[A-Z][a-z]+){2,}(?=`)/g,
};

const readAll = (glob: string): readonly string[] =>
  [...new Bun.Glob(glob).scanSync()]
    .filter((path) => !/\.(test\.ts|ko\.md)$|^src\/api\/types\//.test(path))
    .map((path) => readFileSync(path, "utf8"));

/**
 * Returns a line `CATEGORY NAME` for each documented or released name that the code contains. A released name thus
 * stays listed when a page stops showing it.
 */
export function findDocumentedNames(released: readonly string[]): readonly string[] {
  const pages = readAll("docs/{getting-started,guides,reference}/*.md").join("\n");
  const documented = Object.entries(patterns).flatMap(([category, pattern]) =>
    (pages.match(pattern) ?? []).map((name) => `${category} ${name}`),
  );
  const literals = new Set(
    readAll("{src,cmd}/**/*.ts").flatMap((text) => text.match(/(?<=")[\w./-]+(?=")|(?<=\benv\.)\w+/g) ?? []),
  );
  return [...documented, ...released].filter((line) => {
    const [category, name] = line.split(" ");
    return category! in patterns && literals.has(name!);
  });
}
