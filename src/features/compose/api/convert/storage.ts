/** Converts a service's volumes, bind mounts, devices, secrets and configs into pod volumes. */
import { type VolumeExtension, readExtension, volumeExtensionKeys } from "./extension.ts";
import { encodeSecretText } from "#api/application/index.ts";
import type { Manifest } from "#api/index.ts";
import { cifsDriver, cifsSourcePattern, parseCifsOptions } from "#api/kubun/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { contentHashOf, variableVolumePrefix } from "#features/releases/api/index.ts";
import { getKey, isWithin } from "#lib/base/index.ts";
import { parseBytes } from "../load/short-forms.ts";
import type { FileReference, Project, ServiceVolume, YamlPath } from "../model.ts";
import { composeAnnotations, shortHash, toDnsLabel } from "../names.ts";
import { anonymousClaimName, anonymousClaimNameAt, isAnonymousClaim } from "./anonymous-volumes.ts";
import { configMetadata, omitEmptyFields, type ServiceContext, serviceImageInfo } from "./context.ts";
import { cdiNamePattern } from "./gpus.ts";
import { hasSchedule } from "./schedule.ts";
import { bindOf, hostPathOf, isWrittenPath } from "./bind-mounts.ts";
import { claimOf, type ConvertedMount } from "./mounts.ts";
import { copyOf, copyOfFile, mountedKey, uploadBytesMax } from "./uploads.ts";

export function convertMounts(context: ServiceContext): readonly ConvertedMount[] {
  const { service, at, notes } = context;
  const all = [
    ...borrowed(context),
    ...(service.volumes ?? []).map((volume, index) => volumeOf(context, volume, at("volumes", index))),
    ...(service.tmpfs ?? []).map((entry, index) =>
      notes.attempt(at("tmpfs", index), () => tmpfsOf(context, entry, at("tmpfs", index))),
    ),
    service.shm_size === undefined || service.ipc === "host" ? undefined : inMemory("/dev/shm", service.shm_size),
    ...(service.devices ?? []).map((device, index) => deviceOf(context, device, at("devices", index))),
    ...(service.secrets ?? []).map((each, index) => fileOf(context, "secrets", each, at("secrets", index))),
    ...(service.configs ?? []).map((each, index) => fileOf(context, "configs", each, at("configs", index))),
  ].filter((each) => each !== undefined);
  const declared = [...new Map(all.map((each) => [each.mount.mountPath, each])).values()];
  return [
    ...declared,
    ...imageVolumesOf(
      context,
      declared.map(({ mount }) => mount.mountPath),
    ),
  ];
}

/**
 * Returns the anonymous volumes for the image's `VOLUME` paths. A path inside another mount gets none, because a new
 * volume would hide the data that is already there.
 */
function imageVolumesOf(context: ServiceContext, mounted: readonly string[]): readonly ConvertedMount[] {
  const at = ["services", context.name, context.service.image === undefined ? "build" : "image"];
  return (serviceImageInfo(context)?.volumes ?? [])
    .filter((path) => !mounted.some((each) => isWithin(path, each.replace(/(.)\/+$/, "$1"))))
    .map((mountPath) => anonymousVolumeOf(context, { mount: { mountPath }, isFilled: true }, at));
}

/** `volumes_from` entries look like `data` or `data:ro`. */
function borrowed(context: ServiceContext): readonly (ConvertedMount | undefined)[] {
  const { project, service, at, notes } = context;
  return (service.volumes_from ?? []).flatMap((entry, index) => {
    const [name = "", mode] = entry.split(":");
    if (name === "container")
      return notes.reject(at("volumes_from", index), "the cluster cannot use volumes from Docker containers");
    const lender = { ...context, name, service: project.services[name]! };
    const own = (lender.service.volumes ?? [])
      .filter(({ type }) => type !== "tmpfs")
      .map((volume) =>
        volumeOf(lender, { ...volume, read_only: volume.read_only || mode === "ro" }, at("volumes_from", index)),
      );
    const lent = [...borrowed(lender), ...own];
    const fromImage = imageVolumesOf(
      lender,
      lent.flatMap((each) => each?.mount.mountPath ?? []),
    );
    return [
      ...lent,
      ...fromImage.map((each) => (mode === "ro" ? { ...each, mount: { ...each.mount, readOnly: true } } : each)),
    ];
  });
}

function volumeOf(context: ServiceContext, volume: ServiceVolume, path: YamlPath): ConvertedMount | undefined {
  const { type, source = "", target = "", read_only: isReadOnly } = volume;
  if (!target.startsWith("/")) return context.notes.reject(path, `the container path ${target} must be absolute`);
  const mount = omitEmptyFields({
    mountPath: target,
    readOnly: isReadOnly || undefined,
    subPath: volume.volume?.subpath ?? volume.image?.subpath,
  });
  if (type === "bind") return bindOf(context, volume, mount, path);
  if (type === "tmpfs") return { ...inMemory(target, volume.tmpfs?.size), mount };
  if (type === "image")
    return { mount, source: { image: { reference: context.target.images?.resolve(source) ?? source } } };
  if (type !== "volume") return context.notes.reject(path, `a volume of type ${type} needs Docker`);
  const isFilled = volume.volume?.nocopy !== true;
  if (source !== "") return namedVolumeOf(context, source, { mount, isFilled }, path);
  return anonymousVolumeOf(context, { mount, isFilled }, path);
}

function anonymousVolumeOf(
  context: ServiceContext,
  use: Pick<ConvertedMount, "mount" | "isFilled">,
  at: YamlPath,
): ConvertedMount {
  const { name: service, target, notes } = context;
  const path = use.mount.mountPath;
  const temporary = { ...use, source: { emptyDir: {} } };
  if (target.oneOff === service || hasSchedule(context.service)) return temporary;
  if (replicasOf(context) > 1 || context.service.deploy?.mode === "global") {
    notes.warn(at, `each replica has its own anonymous volume at ${path}, which is lost when its pod is replaced`);
    return temporary;
  }
  const isRenewed = target.renewed?.includes(service) ?? false;
  const name = anonymousClaimNameAt(target.deployed ?? { workloads: [], claims: [] }, { service, path, isRenewed });
  if (!isAnonymousClaim(name, service, path)) {
    notes.warn(at, `${path} keeps the volume ${name} from the previous container; "up -V" replaces it with a new one`);
    return { ...use, source: { persistentVolumeClaim: { claimName: name } } };
  }
  notes.warn(
    at,
    `${path} is an anonymous volume, which lasts until "down". It is stored on one node, and rules out rolling updates. ` +
      "Mount a named volume there to keep the data, or a tmpfs if you do not need it",
  );
  const { object, source } = claimOf(context, name, {});
  const annotations = { [composeAnnotations.anonymousVolumeOf]: service };
  return { ...use, source, object: { ...object, metadata: { ...object.metadata, annotations } } };
}

/** Returns the names of the non-external claims that the project defines. */
export function claimNamesOf({ name: project, volumes = {}, services }: Project): readonly string[] {
  const named = Object.entries(volumes).filter(([, { external }]) => !external);
  const anonymous = Object.entries(services).flatMap(([name, service]) =>
    (service.volumes ?? [])
      .filter(({ type, source }) => type === "volume" && !source)
      .map(({ target }) => anonymousClaimName(name, target)),
  );
  return [...named.map(([key, { name }]) => claimNameOf(project, key, name)), ...anonymous];
}

export const replicasOf = ({ service }: Pick<ServiceContext, "service">): number =>
  service.scale ?? service.deploy?.replicas ?? 1;

function namedVolumeOf(
  context: ServiceContext,
  key: string,
  use: Pick<ConvertedMount, "mount" | "isFilled">,
  path: YamlPath,
): ConvertedMount | undefined {
  const { project, notes } = context;
  const volume = project.volumes![key]!;
  const { driver = "local", driver_opts: { type = "", o = "", device = "" } = {} } = volume;
  const at = ["volumes", key];
  const name = claimNameOf(project.name, key, volume.name);
  if (volume.external) {
    return {
      ...use,
      source: { persistentVolumeClaim: { claimName: name } },
      external: { kind: "PersistentVolumeClaim", name, given: volume.name },
    };
  }
  if (driver !== "local")
    return notes.reject(
      [...at, "driver"],
      "kubun does not support Docker volume plugins; set x-kubun.storageClass instead",
    );
  if (type === "cifs" || type === "smb3") return cifsVolumeOf(context, { key, device, o }, use.mount);
  const options = o.split(",").filter(Boolean);
  if (options.includes("bind")) return bindOf(context, { type: "bind", source: device, target: "" }, use.mount, path);
  const valueOf = (option: string) => options.find((each) => each.startsWith(`${option}=`))?.slice(option.length + 1);
  if (type === "nfs" || type === "nfs4") {
    const others = options.filter((each) => !/^(addr=.*|rw|ro)$/.test(each));
    if (others.length > 0)
      notes.warn([...at, "driver_opts"], `${others.join()} has no effect; an external volume can have such options`);
    const [, server, directory = ""] = /^(.*):(\/.*)$/.exec(device) ?? [];
    return {
      mount: use.mount,
      source: {
        nfs: omitEmptyFields({
          server: valueOf("addr") ?? server ?? "",
          path: directory,
          readOnly: options.includes("ro") || undefined,
        }),
      },
    };
  }
  // Compose files often fill these options from variables. If both are empty, Docker creates an ordinary volume.
  if (type !== "" || device !== "") {
    return notes.reject(
      [...at, "driver_opts"],
      `kubun mounts directories, NFS and CIFS, but not ${type || device}; create a PersistentVolumeClaim and declare the volume as external`,
    );
  }
  const twin = Object.entries(project.volumes!).find(
    ([other, each]) => each.name !== volume.name && claimNameOf(project.name, other, each.name) === name,
  );
  if (twin) return notes.reject(at, `this volume and ${twin[0]} would both be the claim ${name}; rename one of them`);
  const extension = readExtension<VolumeExtension>(volume["x-kubun"], volumeExtensionKeys, [...at, "x-kubun"], notes);
  return { ...use, ...claimOf(context, name, extension) };
}

/** All options go into a Secret, because they contain the password, and may come from a stored variable. */
function cifsVolumeOf(
  context: ServiceContext,
  { key, device, o }: { readonly key: string; readonly device: string; readonly o: string },
  mount: ConvertedMount["mount"],
): ConvertedMount | undefined {
  const at = ["volumes", key, "driver_opts"];
  const options = parseCifsOptions(o);
  if (typeof options === "string") return context.notes.reject([...at, "o"], options);
  if (!cifsSourcePattern.test(device))
    return context.notes.reject([...at, "device"], "write the share as //SERVER/SHARE");
  const data = { options: encodeSecretText(o) };
  const object: Manifest<Secret> = {
    apiVersion: "v1",
    kind: "Secret",
    ...configMetadata(context, "cifs", data, key),
    data,
  };
  const flexVolume = { driver: cifsDriver, secretRef: { name: object.metadata.name }, options: { source: device } };
  return { mount: options.includes("ro") ? { ...mount, readOnly: true } : mount, source: { flexVolume }, object };
}

/** Omits the project prefix, because the namespace already separates projects. */
export const claimNameOf = (project: string, key: string, name: string): string =>
  toDnsLabel(name === `${project}_${key}` ? key : name);

function deviceOf(
  context: ServiceContext,
  device: NonNullable<ServiceContext["service"]["devices"]>[number],
  path: YamlPath,
) {
  const { source, target = source, permissions = "rwm" } = device;
  if (cdiNamePattern.test(source)) return undefined;
  if (!source.startsWith("/"))
    return context.notes.reject(path, `${source} is neither an absolute path nor a CDI name`);
  const mount = omitEmptyFields({ mountPath: target, readOnly: permissions.includes("w") ? undefined : true });
  return hostPathOf(context, source, { mount, isDevice: true }, path);
}

/** An entry is a path with optional settings, such as `:size=64m,mode=1777`. */
function tmpfsOf({ notes }: ServiceContext, entry: string, path: YamlPath): ConvertedMount {
  const [mountPath = "", text = ""] = entry.split(":");
  const options = text.split(",").filter((each) => !/^(|rw|exec|mode=1?777)$/.test(each));
  const size = options.find((each) => each.startsWith("size="));
  const others = options.filter((each) => each !== size);
  if (others.length > 0)
    notes.warn(
      path,
      `${others.join()} is ignored: a tmpfs is always writable and executable for every user in the container`,
    );
  return inMemory(mountPath, size && String(parseBytes(size.slice("size=".length))));
}

const inMemory = (mountPath: string, sizeLimit: string | undefined): ConvertedMount => ({
  mount: { mountPath },
  source: { emptyDir: omitEmptyFields({ medium: "Memory", sizeLimit: Number(sizeLimit) > 0 ? sizeLimit : undefined }) },
});

function fileOf(
  context: ServiceContext,
  section: "secrets" | "configs",
  reference: FileReference,
  path: YamlPath,
): ConvertedMount | undefined {
  const { project, files, environment, notes } = context;
  const { source: key, target = key, uid = "0", gid = "0" } = reference;
  const { name, external, file, content, environment: variable } = project[section]![key]!;
  const mountPath = target.startsWith("/") ? target : `${section === "secrets" ? "/run/secrets" : ""}/${target}`;
  const hasOwner = uid !== "0" || gid !== "0";
  if (hasOwner) notes.warn(path, "uid and gid have no effect, so every user in the container can read the file");
  const mode = (Number.parseInt(reference.mode ?? "444", 8) & 0o777) | (hasOwner ? 0o444 : 0);
  if (external) {
    const kind = section === "secrets" ? "Secret" : "ConfigMap";
    return {
      ...mountedKey(section, toDnsLabel(name), name, { mountPath, mode }),
      external: { kind, name: toDnsLabel(name), given: name },
    };
  }
  if (file === undefined) {
    const text = content ?? getKey(environment, variable!);
    if (text === undefined) return notes.reject([section, key], `the variable ${variable} is not set`);
    const bytes = new TextEncoder().encode(text);
    const template = content === undefined ? variable : context.templates.get(JSON.stringify([content]));
    if (template === undefined) return copyOf(context, section, bytes, { mountPath, mode });
    const { settings } = context.target;
    const hash = settings ? contentHashOf(settings.key, [template, mountPath]) : shortHash(mountPath);
    // Viewers can read a ConfigMap, and a variable may be a password.
    return { ...copyOf(context, "secrets", bytes, { mountPath, mode }), copyName: variableVolumePrefix + hash };
  }
  const stat = files.stat(file);
  if (stat === undefined) return notes.reject([section, key], `${file} does not exist`);
  // A container could replace the file with a symlink, which only the kubelet confines. That protects nothing if the
  // container can change the Compose file too.
  const isReplaceable = isWrittenPath(context, file) && !isWrittenPath(context, context.directory);
  if (stat.isFile && stat.sizeBytes <= uploadBytesMax && !isReplaceable)
    return copyOfFile(context, section, file, { mountPath, mode });
  return bindOf(context, { type: "bind", source: file, target: mountPath }, { mountPath, readOnly: true }, path);
}
