/** Finds the public names that no list declares: string literals, the fields of valibot schemas, and interface members. */
import { readFileSync } from "node:fs";
import { type Node, parseSync, Visitor } from "oxc-parser";

const literalPatterns: Readonly<Record<string, RegExp>> = {
  env: /\bKUBUN_[A-Z_]+/g,
  header: /(?<=Header = ")(x-)?kubun-[\w-]+/g,
  // Annotations, labels, taints, finalizers and other qualified names. A prefix ends with a slash.
  key: /(?<=["`])([\w.]+\.kubun\.dev\/[\w-]*|kubun\.dev\/(?!v\d)[\w-]+)(?=["$])/g,
  metric: /(?<=")kubun_\w+(?=")/g,
  rbac: /(?<=["`])(system:)?kubun:[\w:-]+/g,
};

/** The controllers that set conditions on kubun's kinds. */
const conditionFiles = /features\/(alerts|autoscaler)\/controllers/;
const conditionPattern = /(?<=\{ type: ")(?!Normal|Warning)[A-Z]\w+/g;

/** Interfaces that describe public data, as patterns for `FILE NAME`. */
const publicInterfaces: Readonly<Record<string, RegExp>> = {
  "annotation-json":
    /^src\/(api|features\/compose)\/.* (PodPath|ServerPath|ImageReport|ContainerOptions|HealthcheckOptions)$/,
  kubeconfig: / ClusterExtension$/,
  library: /^src\/lab\/library\/types\.ts |^src\/api\/client\/\S+ Client$/,
  "x-kubun": /compose.* (Project|Service|Volume)Extension$/,
};

/** These spell names that are gone. */
const formerNameFiles = /^src\/app\/conversion\/(store|steps\/(annotations|node-files))\.ts$/;

const schemaCall = /\bv\.(object|strictObject|looseObject)\(/;

/** Yields lines of the form `CATEGORY NAME`, with duplicates. */
export function* scanSourceNames(): Iterable<string> {
  for (const file of new Bun.Glob("{src,cmd}/**/*.ts").scanSync()) {
    if (file.endsWith(".test.ts") || formerNameFiles.test(file)) continue;
    const text = readFileSync(file, "utf8");
    const patterns = {
      ...(/kubun/i.test(text) && literalPatterns),
      ...(conditionFiles.test(file) && { condition: conditionPattern }),
    };
    for (const [category, pattern] of Object.entries(patterns)) {
      for (const [name] of text.matchAll(pattern)) yield `${category} ${name}`;
    }
    if (/library\/(node|public)\.ts$/.test(file)) {
      for (const name of new Bun.Transpiler({ loader: "ts" }).scan(text).exports) yield `library ${name}`;
    }
    const hasPublicInterface = text.matchAll(/interface (\w+)/g).some(([, name]) => interfaceCategory(file, name!));
    if (hasPublicInterface || schemaCall.test(text)) yield* declaredFields(file, text);
  }
}

const interfaceCategory = (file: string, name: string): string | undefined =>
  Object.entries(publicInterfaces).find(([, pattern]) => pattern.test(`${file} ${name}`))?.[0];

function declaredFields(file: string, text: string): readonly string[] {
  const source = ({ start, end }: Node) => text.slice(start, end).replaceAll('"', "");
  const schemaFields = (node: Node | null, path: string): readonly string[] => {
    if (node?.type === "ArrayExpression") return node.elements.flatMap((each) => schemaFields(each, path));
    if (node?.type === "ObjectExpression") return node.properties.flatMap((each) => schemaFields(each, path));
    if (node?.type === "Property") {
      const field = `${path}.${source(node.key)}`;
      return [field, ...schemaFields(node.value, field)];
    }
    return node?.type === "CallExpression" ? node.arguments.flatMap((each) => schemaFields(each, path)) : [];
  };
  const names: string[] = [];
  new Visitor({
    VariableDeclarator({ id, init }) {
      if (id.type !== "Identifier" || !id.name.endsWith("Schema")) return;
      // The directory tells apart schemas with the same name.
      names.push(...schemaFields(init, `format-field ${file.split("/").at(-2)}/${id.name.replace(/Schema$/, "")}`));
    },
    TSInterfaceDeclaration({ id, body }) {
      const category = interfaceCategory(file, id.name);
      if (category === undefined) return;
      for (const member of body.body) if ("key" in member) names.push(`${category} ${id.name}.${source(member.key)}`);
    },
  }).visit(parseSync(file, text).program);
  return names;
}
