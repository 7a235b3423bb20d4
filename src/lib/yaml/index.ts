export { formatYaml } from "./format.ts";
export { locatePath, parseYamlNodes, type YamlNode } from "./nodes.ts";
export { YamlError } from "./text.ts";
export { toJsonValue } from "./values.ts";
