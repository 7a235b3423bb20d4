/** Test fixtures for Compose projects, located in `/home/jane/shop`. */
import type { KubeObject } from "#api/index.ts";
import { kindNameKey } from "#features/releases/api/index.ts";
import type { TargetCluster } from "./convert/context.ts";
import { convertProject, objectsInApplyOrder } from "./convert/convert.ts";
import { type LoadRequest, loadProject, readEnvironment } from "./load/load-project.ts";
import { inMemoryFiles } from "./load/pasted.ts";

const directory = "/home/jane/shop";

/** `others` is keyed by path relative to the project. */
export function loadTestProject(
  text: string,
  others: Readonly<Record<string, string>> = {},
  request: Partial<LoadRequest> = {},
) {
  const texts = Object.entries({ "compose.yaml": text, ...others }).map(([name, each]) => [
    `${directory}/${name}`,
    each,
  ]);
  const files = inMemoryFiles(Object.fromEntries(texts), "/home/jane");
  const environment = readEnvironment(files, request.environment ?? {}, { paths: [], directory });
  const paths = (request.paths ?? ["compose.yaml"]).map((name) => `${directory}/${name}`);
  return { files, ...loadProject({ ...request, files, directory, environment, paths }) };
}

export function convertTestProject(
  text: string,
  target: Partial<TargetCluster> = {},
  others: Readonly<Record<string, string>> = {},
) {
  const loaded = loadTestProject(text, others);
  const conversion = convertProject(loaded, loaded.files, {
    namespace: "shop",
    settings: { key: "key", annotations: {} },
    ...target,
  });
  const objects = new Map(objectsInApplyOrder(conversion).map((object) => [kindNameKey(object), object]));
  return {
    ...conversion,
    keys: [...objects.keys()],
    get: <T extends KubeObject>(key: string) => objects.get(key) as T,
  };
}
