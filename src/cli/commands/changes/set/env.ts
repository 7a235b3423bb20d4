import type { KubeObject } from "#api/index.ts";
import type { ConfigMap, Container, EnvVar } from "#api/types/core.v1.ts";
import { parseList } from "#cli/arguments/lists.ts";
import { selectObjects } from "#cli/arguments/targets.ts";
import { patchSelectedObjects, objectsToPatch, readObject } from "#cli/changes/change-objects.ts";
import { parseMetadataUpdates } from "#cli/changes/metadata.ts";
import { changeContainers, matchContainers } from "#cli/changes/pod-template.ts";
import { openSession, type Session } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import { oneLine } from "#cli/output/text.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { getKey } from "#lib/base/index.ts";
import { setFlags } from "../flags.ts";

const syntax = defineCommand("env [resource...]", "set, remove or list environment variables")
  .usage("TYPE NAME NAME=VALUE... NAME-... [flags]")
  .optionWithDefault("-c, --containers <pattern>", "containers to change; * matches any text", "*")
  .repeatable("-e, --env <name=value>", "variable to set; repeatable")
  .option("--from <object>", "add a variable for each key in configmap/NAME or secret/NAME")
  .repeatable("--keys <keys>", "with --from: use only these comma-separated keys")
  .option("--prefix <text>", "prefix for the names of the added variables")
  .option("--list", "print the variables")
  .with(setFlags)
  .examples(
    "agent set env deploy/web COLOR=blue DEBUG-",
    "agent set env deploy/web --from secret/database --prefix DB_",
    "agent set env deploy/web --list",
  );

type Options = OptionsOf<typeof syntax, "all">;

export const setEnvCommand = syntax.runs("destructive", setEnv);

/** Maps a variable's name to its new definition, or to undefined to remove the variable. */
type Updates = ReadonlyMap<string, EnvVar | undefined>;

async function setEnv(io: Io, words: readonly string[], options: Options): Promise<void> {
  const { targets, pairs } = parseMetadataUpdates([...words, ...options.env]);
  const isChange = pairs.size > 0 || options.from !== undefined;
  if (isChange === (options.list ?? false))
    throw new UsageError("specify either a change or --list, as in: agent set env deploy/web COLOR=blue");
  const session = await openSession(io, options);
  const objects = await objectsToPatch(io, session, targets, options);
  if (options.list) {
    for (const chosen of objects) io.out(formatVariables(await readObject(session, chosen), options.containers));
    return;
  }
  const updates = new Map<string, EnvVar | undefined>();
  const add = (variable: EnvVar) => {
    const name = `${options.prefix ?? ""}${variable.name}`;
    updates.set(name, { ...variable, name });
  };
  for (const [name, value] of pairs) {
    if (value === null) updates.set(name, undefined);
    else add({ name, ...(value !== "" && { value }) });
  }
  if (options.from !== undefined) for (const each of await referencesTo(io, session, options.from, options)) add(each);
  const decide = (object: KubeObject) => {
    const chosen = matchContainers(object, options.containers);
    return changeContainers(object, "env updated", (each) => (chosen.includes(each) ? updated(each, updates) : each));
  };
  await patchSelectedObjects(io, session, { objects, options, manager: "kubectl-set", decide });
}

/** Existing variables keep their position, because a value can refer only to the variables before it. */
function updated({ env: before = [], ...container }: Container, updates: Updates): Container {
  const kept = before.flatMap((each) => (updates.has(each.name) ? (updates.get(each.name) ?? []) : each));
  const added = [...updates.values()].flatMap((each) =>
    each && !before.some(({ name }) => name === each.name) ? each : [],
  );
  const env = [...kept, ...added];
  return env.length === 0 ? container : { ...container, env };
}

async function referencesTo(io: Io, session: Session, source: string, options: Options): Promise<EnvVar[]> {
  const [chosen] = await selectObjects(io, session, [source], {});
  const field = getKey({ ConfigMap: "configMapKeyRef", Secret: "secretKeyRef" }, chosen!.resource.kind);
  if (field === undefined) throw new UsageError("--from takes configmap/NAME or secret/NAME");
  const { metadata, data = {} } = (await readObject(session, chosen!)) as ConfigMap;
  const wanted = parseList(options.keys);
  const missing = wanted.find((key) => !Object.hasOwn(data, key));
  if (missing !== undefined) throw new UsageError(`${source} has no key ${JSON.stringify(missing)}`);
  return (wanted.length > 0 ? wanted : Object.keys(data)).toSorted(new Intl.Collator("en").compare).map((key) => {
    const name = key.toUpperCase().replaceAll(/\W/g, "_");
    if (name !== key) io.error(`Warning: key ${key} transferred to ${name}\n`);
    return { name, valueFrom: { [field]: { name: metadata.name, key } } };
  });
}

function formatVariables(object: KubeObject, pattern: string): string {
  const lines = matchContainers(object, pattern).flatMap(({ name, env = [] }) => [
    `# ${object.kind} ${object.metadata.name}, container ${name}`,
    ...env.map(formatVariable),
  ]);
  return lines.map((line) => `${oneLine(line)}\n`).join("");
}

function formatVariable({ name, value = "", valueFrom }: EnvVar): string {
  if (valueFrom === undefined) return `${name}=${value}`;
  const { configMapKeyRef: configMap, secretKeyRef: secret, fieldRef, resourceFieldRef } = valueFrom;
  if (configMap) return `# ${name} from configmap ${configMap.name}, key ${configMap.key}`;
  if (secret) return `# ${name} from secret ${secret.name}, key ${secret.key}`;
  if (fieldRef) return `# ${name} from field path ${fieldRef.fieldPath}`;
  return `# ${name} from ${resourceFieldRef ? `resource field ${resourceFieldRef.resource}` : "a file"}`;
}
