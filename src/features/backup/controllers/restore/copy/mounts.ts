/**
 * Gives a copy of a namespace its own claims in place of the host paths and NFS shares that the original writes to.
 * Pure. A location is a host path, or `nfs://SERVER/PATH`.
 */
import { composeProjectLabel } from "#api/application/index.ts";
import {
  containersOf,
  type Draft,
  fnv1a32,
  isInDirectory,
  isNodeAgentPath,
  type KubeObject,
  normalizeHostPath,
  pathsOverlap,
  podSpecOf,
  savedFileName,
} from "#api/index.ts";
import type { PersistentVolumeClaim, PodSpec, Volume, VolumeMount } from "#api/types/core.v1.ts";
import { type BackedUpVolume, nfsShareId } from "#features/backup/api/index.ts";
import type { NamespaceRestoreInput, PlannedObject } from "#features/backup/api/restore/namespace-plan.ts";
import { pinnedNodeOf } from "../repin.ts";

/** A mount of storage that pods in other namespaces can mount too. */
interface SharedMount {
  readonly mount: VolumeMount;
  /** All mounts of its container. */
  readonly siblings: VolumeMount[];
  readonly volume: Volume;
  /** Undefined unless a claim can replace the storage. */
  readonly location: string | undefined;
  readonly isWritable: boolean;
}

/** The volume types that belong to one pod or namespace. */
const privateTypes = [
  "configMap",
  "downwardAPI",
  "emptyDir",
  "ephemeral",
  "image",
  "persistentVolumeClaim",
  "projected",
  "secret",
] as const;

export class MountIsolator {
  readonly #input: NamespaceRestoreInput;
  /** The locations that the original writes to. */
  readonly #written = new Set<string>();
  readonly #saved: readonly BackedUpVolume[];
  readonly #claims = new Map<string, PlannedObject>();

  constructor(input: NamespaceRestoreInput) {
    this.#input = input;
    this.#saved = ownInlineVolumesOf(input);
  }

  /** Call this for all objects before `isolate`, so that the readers of a directory follow its writer. */
  noteWrites(object: KubeObject): void {
    for (const { location, isWritable } of sharedMountsOf(object))
      if (isWritable && location !== undefined) this.#written.add(location);
  }

  /** The claims that the isolated objects need. */
  claims(): readonly PlannedObject[] {
    return [...this.#claims.values()];
  }

  /** Changes the object, and returns what its user must know, as phrases without a subject. */
  isolate(object: KubeObject): readonly string[] {
    const pod = podSpecOf(object);
    if (pod?.volumes === undefined) return [];

    const notes: string[] = [];
    const volumes = new Map(pod.volumes.filter(isPrivate).map((volume) => [volume.name, volume]));
    for (const { mount, siblings, volume, location = "", isWritable } of sharedMountsOf(object)) {
      const [outermost] = [...this.#written].filter((each) => isInDirectory(location, each)).sort();
      if (outermost === undefined) {
        if (isWritable) notes.push(`shares ${mount.mountPath} with the original, and mounts it read-only`);
        mount.readOnly = true;
        volumes.set(volume.name, volume);
        continue;
      }

      const redirect = (each: VolumeMount, at: string) => {
        const saved = this.#savedFor(at, pod);
        const root = saved ? locationOfSaved(saved) : outermost;
        const claimName = this.#claimFor(root, saved, object);
        redirectMount(each, claimName, saved?.hostPath?.singleFile ? savedFileName : at.slice(root.length));
        if (!isWritable) each.readOnly = true;
        volumes.set(claimName, { name: claimName, persistentVolumeClaim: { claimName } });
      };
      for (const inner of mount.subPathExpr ? [] : this.#savedInside(location)) {
        const nested = { name: "", mountPath: normalizeHostPath(mount.mountPath + inner.slice(location.length)) };
        if (siblings.some(({ mountPath }) => normalizeHostPath(mountPath) === nested.mountPath)) continue;
        redirect(nested, inner);
        siblings.push(nested);
      }
      redirect(mount, location);
    }
    pod.volumes = [...volumes.values()];
    return notes;
  }

  /** Returns the locations below `location` that the backup has on their own. */
  #savedInside(location: string): ReadonlySet<string> {
    return new Set(this.#saved.map(locationOfSaved).filter((each) => each.startsWith(`${location}/`)));
  }

  /** Several nodes may have the same path. */
  #savedFor(location: string, pod: PodSpec): BackedUpVolume | undefined {
    const candidates = this.#saved.filter((each) => isInDirectory(location, locationOfSaved(each)));
    return candidates.find(({ node }) => node === pinnedNodeOf(pod)) ?? candidates[0];
  }

  #claimFor(root: string, volume: BackedUpVolume | undefined, user: KubeObject): string {
    const { name: namespace, unique } = this.#input;
    const hash = fnv1a32(volume?.name ?? root).toString(16);
    const words = root.toLowerCase().match(/[a-z0-9]+/g) ?? [];
    const name = `${words.at(-1)?.slice(0, 40) ?? "files"}-${hash}`;
    if (this.#claims.has(name)) return name;

    const project = user.metadata.labels?.[composeProjectLabel];
    const sizeGib = 1 + Math.floor((2 * (volume?.sizeBytes ?? 0)) / 2 ** 30);
    const wanted: Draft<PersistentVolumeClaim> = {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: { namespace, name, labels: project ? { [composeProjectLabel]: project } : {} },
      spec: {
        accessModes: ["ReadWriteOnce"],
        resources: { requests: { storage: `${sizeGib}Gi` } },
        storageClassName: "local",
        ...(volume && { volumeName: `pvc-${hash}-${unique}` }),
      },
    };
    const isWider = ![...this.#written].some((each) => isInDirectory(root, each));
    const more = isWider ? ", including those that the namespace does not mount; the copy's editors can read them" : "";
    const warning = volume
      ? `the claim ${name} replaces ${volume.name}, and has its files from the backup${more}`
      : `the claim ${name} replaces ${root}, and is empty because the backup has no such files from this namespace`;
    this.#claims.set(name, { saved: { metadata: { uid: name } }, wanted, volume, warning });
    return name;
  }
}

function redirectMount(mount: VolumeMount, volumeName: string, directory: string): void {
  const subPath = normalizeHostPath(`${directory}/${mount.subPathExpr ?? ""}`).slice(1);
  mount.name = volumeName;
  delete mount.subPath;
  if (subPath) mount[mount.subPathExpr ? "subPathExpr" : "subPath"] = subPath;
}

const isPrivate = (volume: Volume): boolean => privateTypes.some((type) => volume[type]);

function sharedMountsOf(object: KubeObject): readonly SharedMount[] {
  const pod = podSpecOf(object);
  return containersOf(pod)
    .flatMap(({ volumeMounts = [] }) => volumeMounts.map((mount) => ({ mount, siblings: volumeMounts })))
    .flatMap(({ mount, siblings }) => {
      const volume = pod?.volumes?.find(({ name }) => name === mount.name);
      if (volume === undefined || isPrivate(volume)) return [];
      const isWritable = !mount.readOnly && !(volume.nfs ?? volume.csi ?? volume.flexVolume)?.readOnly;
      return { mount, siblings, volume, location: locationOf(volume, mount), isWritable };
    });
}

/** A read-only mount does not protect a disk, so a block device is replaced like a directory. */
function locationOf({ hostPath, nfs }: Volume, { subPath = "" }: VolumeMount): string | undefined {
  if (nfs) return nfsShareId({ ...nfs, path: `${nfs.path}/${subPath}` }).replace(/\/$/, "");
  if (hostPath === undefined) return undefined;

  const path = normalizeHostPath(`${hostPath.path}/${subPath}`);
  if (hostPath.type === "BlockDevice") return path;
  const isSpecial = hostPath.type === "Socket" || /^\/dev\/(?!shm)|\.sock(et)?$/.test(path);
  return isSpecial || isNodeAgentPath(path) ? undefined : path;
}

const locationOfSaved = ({ hostPath, name }: BackedUpVolume): string => hostPath?.path ?? name.replace(/\/$/, "");

/**
 * A tenant can put any path in a pod template, so only an admitted pod or an administrator's BackupRule proves that the
 * files are the namespace's.
 */
function ownInlineVolumesOf({ source, objects, volumes, rules }: NamespaceRestoreInput): readonly BackedUpVolume[] {
  const pods = objects.filter(({ apiVersion, kind }) => apiVersion === "v1" && kind === "Pod");
  const isMounted = (saved: BackedUpVolume) =>
    pods
      .filter((pod) => !saved.hostPath || podSpecOf(pod)?.nodeName === saved.node)
      .flatMap(sharedMountsOf)
      .some(({ location }) => location !== undefined && pathsOverlap(location, locationOfSaved(saved)));
  const hasRule = ({ name }: BackedUpVolume) =>
    rules.some(({ spec }) => spec.project === source && spec.source === name);
  return volumes.filter((each) => each.claim === "" && (hasRule(each) || isMounted(each)));
}
