/** Finds the values that a deployment would blank, as when an env file is missing. Pure. */
import { decodeSecretText } from "#api/application/index.ts";
import { type Draft, type KubeObject, podTemplateOf } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { findObject, isWorkload, variableVolumePrefix } from "./manifests.ts";
import type { Risk } from "./risks.ts";

/** Starts the name of a variable that holds a word of a command. */
export const hiddenWordPrefix = "KUBUN_VALUE_";

/** Where a source has missed a value. A value that gets shorter or disappears anywhere else is the user's own edit. */
export interface Blanks {
  /** The interpolated texts in which a variable was empty. */
  readonly texts: readonly string[];
  /** The variables that were to be passed on, and are unset. */
  readonly names: readonly string[];
}

/** `before` and `after` have the workloads and their Secrets. */
export function variableRisksOf(
  before: readonly KubeObject[],
  after: readonly KubeObject[],
  blanks: Blanks = { texts: [], names: [] },
): readonly Risk[] {
  // A text can be a whole command or `NAME=VALUE`, or only the value of another variable.
  const hasBlank = (value: string): boolean =>
    blanks.texts.some((text) => text !== "" && (text.includes(value) || value.includes(text)));
  const both = [...after, ...before];
  return after.filter(isWorkload).flatMap((workload): Risk[] => {
    const old = findObject(before, workload);
    const next = valuesOf(workload, both);
    const isBlanked = ([name, value]: readonly [string, string]): boolean => {
      const nextValue = next.get(name);
      if (value === "" || nextValue === value) return false;
      if (nextValue === undefined) return blanks.names.includes(name);
      return nextValue === "" || (isSubsequence(nextValue, value) && hasBlank(nextValue));
    };
    const names = old ? [...valuesOf(old, before)].filter(isBlanked).map(([name]) => name) : [];
    const items = new Set(names.map((name) => (name.startsWith(hiddenWordPrefix) ? "a command" : name)));
    return items.size > 0 ? [{ type: "blank", name: workload.metadata.name!, items: [...items].sort() }] : [];
  });
}

/** Returns the variables by name, and the files that are made from variables by path. */
function valuesOf(workload: KubeObject, objects: readonly KubeObject[]): ReadonlyMap<string, string> {
  const { containers = [], volumes = [] } = podTemplateOf(workload)?.spec ?? {};
  const dataOf = (name: string | undefined): readonly (readonly [string, string])[] => {
    const secret = name && (findObject(objects, { kind: "Secret", metadata: { name } }) as Draft<Secret> | undefined);
    return Object.entries((secret && secret.data) || {}).map(([key, value]) => [key, decodeSecretText(value)]);
  };
  const fileAt = (mountPath: string, name: string) =>
    dataOf(volumes.find((each) => each.name === name)?.secret?.secretName).map(
      ([, text]) => [mountPath, text] as const,
    );
  return new Map(
    containers.flatMap(({ envFrom = [], volumeMounts = [] }) => [
      ...envFrom.flatMap(({ secretRef }) => dataOf(secretRef?.name)),
      ...volumeMounts.flatMap(({ name, mountPath }) =>
        name.startsWith(variableVolumePrefix) ? fileAt(mountPath, name) : [],
      ),
    ]),
  );
}

function isSubsequence(part: string, whole: string): boolean {
  let matched = 0;
  for (let index = 0; index < whole.length; index++) if (whole[index] === part[matched]) matched++;
  return matched === part.length;
}
