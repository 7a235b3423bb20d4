/** Applies what a command line mentions to an application's settings. Pure. */
import type { Application } from "#api/application/index.ts";
import { ReleaseError } from "#features/releases/api/index.ts";

export interface SettingsChange extends Partial<Pick<Application, "port" | "replicas" | "memory">> {
  readonly image?: string | undefined;
  /** Drops the deployed image's digest. */
  readonly pull?: boolean | undefined;
  readonly args: readonly string[];
  readonly hosts: readonly string[];
  readonly internal?: boolean | undefined;
  readonly env: readonly (readonly [string, string])[];
  readonly volumes: readonly {
    readonly path: string;
    readonly size?: string | undefined;
    readonly storageClass?: string | undefined;
  }[];
  /** In the syntax of `--unset`. */
  readonly unset: readonly string[];
}

export const deployExample = "agent deploy shop --image shop:1 --port 8080";

export function applyChange(name: string, change: SettingsChange, deployed?: Application): Application {
  const { image = change.pull ? deployed?.image.replace(/(:[\w.-]+|^[^:]*)@.*/, "$1") : deployed?.image } = change;
  if (image === undefined) throw new ReleaseError(`name the application and its image: ${deployExample}`);
  const kept = withoutUnset(deployed, change.unset);
  const { port = kept.port, replicas = kept.replicas, memory = kept.memory } = change;
  const volumes = new Map(kept.volumes.map((volume) => [volume.path, volume]));
  for (const { path, size, storageClass } of change.volumes) {
    const before = volumes.get(path);
    if (before && storageClass !== undefined && storageClass !== before.storageClass)
      throw new ReleaseError(
        `the class of ${path} cannot change; to replicate it, omit the class and run "agent volume move CLAIM --replicate"`,
      );
    volumes.set(path, { ...before, path, size: size ?? before?.size ?? "1Gi", ...(storageClass && { storageClass }) });
  }
  return {
    name,
    image,
    args: change.args.length > 0 ? change.args : kept.args,
    port,
    volumes: [...volumes.values()],
    hosts: hostsOf(name, change, { ...kept, port }, deployed?.port === undefined),
    env: new Map([...kept.env, ...change.env]),
    replicas,
    memory,
  };
}

/** Names the settings that the change takes over from the deployed application, in the syntax of `--unset`. */
export function inheritedSettingsOf(
  change: SettingsChange,
  { args, port, hosts, env, volumes, replicas = 1, memory }: Application,
  deployed: Application,
): readonly string[] {
  const given = new Map(change.env);
  return [
    change.image === undefined && "image",
    change.args.length === 0 && args.length > 0 && "args",
    change.port === undefined && port !== undefined && "port",
    change.replicas === undefined && replicas !== 1 && "replicas",
    change.memory === undefined && memory !== undefined && "memory",
    ...hosts.map((host) => !change.hosts.includes(host) && deployed.hosts.includes(host) && `host=${host}`),
    ...Array.from(env.keys(), (key) => !given.has(key) && `env=${key}`),
    ...volumes.map(({ path }) => !change.volumes.some((each) => each.path === path) && `volume=${path}`),
  ].filter((each) => each !== false);
}

/** A setting that is already absent is not an error, so that a script can run again. */
function withoutUnset(
  deployed: Partial<Application> = {},
  unset: readonly string[],
): Omit<Application, "name" | "image"> {
  const isKept = (setting: string) => !unset.some((each) => each.replace(/\/+$/, "") === setting);
  const { args = [], hosts = [], env = [], volumes = [], port, memory, replicas } = deployed;
  return {
    args: isKept("args") ? args : [],
    port: isKept("port") ? port : undefined,
    memory: isKept("memory") ? memory : undefined,
    replicas: isKept("replicas") ? replicas : 1,
    hosts: hosts.filter((host) => isKept(`host=${host}`)),
    env: new Map([...env].filter(([key]) => isKept(`env=${key}`))),
    volumes: volumes.filter(({ path }) => isKept(`volume=${path}`)),
  };
}

function hostsOf(
  name: string,
  { hosts, internal }: SettingsChange,
  { port, hosts: kept }: Pick<Application, "port" | "hosts">,
  isNewPort: boolean,
): readonly string[] {
  const local = `${name}.localhost`;
  if (hosts.length === 0) return port === undefined || internal ? [] : isNewPort ? [local] : kept;
  if (port === undefined) throw new ReleaseError("--host needs --port, the port that the application listens on");
  return [...new Set([...kept.filter((each) => each !== local), ...hosts])];
}
