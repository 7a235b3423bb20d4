/**
 * Finds the files of the user's machine that a pod mounts from Secrets and ConfigMaps. Docker would bind-mount these
 * files, so a restart must pick up their edits without applying any other change. Pure.
 */
import type { KubeObject } from "#api/index.ts";
import type { PodSpec, Volume } from "#api/types/core.v1.ts";
import { variableVolumePrefix } from "#features/releases/api/index.ts";
import { shortHash } from "../names.ts";

const prefix = "file-";

/** The name depends on where the file comes from and where it is mounted, but not on its content. */
export const copiedFileVolumeName = (identity: readonly string[]): string => prefix + shortHash(identity);

/** Maps the volume name of each mounted copy of a file or variable to the name of the object that holds its content. */
export function copiedFilesOf(spec: PodSpec | undefined): ReadonlyMap<string, string | undefined> {
  const mounted = (spec?.containers[0]?.volumeMounts ?? []).map(({ name }) => name);
  return new Map(
    mounted
      .filter((name) => name.startsWith(prefix) || name.startsWith(variableVolumePrefix))
      .map((name) => {
        const { secret, configMap } = spec!.volumes?.find((each) => each.name === name) ?? {};
        return [name, secret?.secretName ?? configMap?.name];
      }),
  );
}

/** Returns the volumes of `deployed` with the current files, and the objects to apply. Undefined if none was edited. */
export function editedFilesOf(
  deployed: PodSpec,
  current: { readonly pod: PodSpec; readonly objects: readonly KubeObject[] },
): { readonly volumes: readonly Volume[]; readonly objects: readonly KubeObject[] } | undefined {
  const old = copiedFilesOf(deployed);
  const edited = new Map(
    [...copiedFilesOf(current.pod)].filter(
      ([name, object]) => name.startsWith(prefix) && old.has(name) && old.get(name) !== object,
    ),
  );
  if (edited.size === 0) return undefined;
  const currentOf = ({ name }: Volume) => current.pod.volumes!.find((each) => each.name === name)!;
  return {
    volumes: deployed.volumes!.map((volume) => (edited.has(volume.name) ? currentOf(volume) : volume)),
    objects: current.objects.filter(({ metadata }) => [...edited.values()].includes(metadata.name)),
  };
}
