/**
 * A loaded Compose project, in the form that `docker compose config` prints: one file, long syntax only, and absolute
 * paths. Field names follow the Compose Specification. Only the fields that kubun reads are typed.
 */

export interface Project {
  readonly name: string;
  readonly services: Readonly<Record<string, ComposeService>>;
  readonly networks?: Readonly<Record<string, ComposeNetwork>>;
  readonly volumes?: Readonly<Record<string, NamedVolume>>;
  readonly secrets?: Readonly<Record<string, FileObject>>;
  readonly configs?: Readonly<Record<string, FileObject>>;
  readonly "x-kubun"?: unknown;
}

export type StringMapping = Readonly<Record<string, string>>;

/** Sizes are byte counts as strings. Durations use Go syntax, such as `1m30s`. */
export interface ComposeService {
  readonly annotations?: StringMapping;
  readonly attach?: boolean;
  readonly build?: ServiceBuildConfig;
  readonly cap_add?: readonly string[];
  readonly cap_drop?: readonly string[];
  readonly command?: readonly string[] | null;
  readonly configs?: readonly FileReference[];
  readonly container_name?: string;
  readonly cpu_period?: number;
  readonly cpu_quota?: number;
  readonly cpu_shares?: number;
  readonly cpus?: number;
  readonly depends_on?: Readonly<Record<string, ServiceDependency>>;
  readonly deploy?: DeployConfig;
  readonly devices?: readonly { readonly source: string; readonly target?: string; readonly permissions?: string }[];
  readonly dns?: readonly string[];
  readonly dns_opt?: readonly string[];
  readonly dns_search?: readonly string[];
  readonly domainname?: string;
  readonly entrypoint?: readonly string[] | null;
  /** A null value leaves the variable unset. */
  readonly environment?: Readonly<Record<string, string | null>>;
  readonly expose?: readonly string[];
  /** Entries have the form `name=address`. */
  readonly extra_hosts?: readonly string[];
  readonly gpus?: "all" | readonly DeviceRequest[];
  readonly group_add?: readonly string[];
  readonly healthcheck?: Healthcheck;
  readonly hostname?: string;
  readonly image?: string;
  readonly init?: boolean;
  readonly ipc?: string;
  readonly labels?: StringMapping;
  readonly links?: readonly string[];
  readonly mem_limit?: string;
  readonly mem_reservation?: string;
  readonly network_mode?: string;
  readonly networks?: Readonly<Record<string, { readonly aliases?: readonly string[] } | null>>;
  readonly pid?: string;
  readonly pids_limit?: number;
  readonly platform?: string;
  readonly ports?: readonly ServicePortConfig[];
  readonly post_start?: readonly ServiceHook[];
  readonly pre_stop?: readonly ServiceHook[];
  readonly privileged?: boolean;
  readonly profiles?: readonly string[];
  readonly pull_policy?: string;
  readonly read_only?: boolean;
  readonly restart?: string;
  readonly runtime?: string;
  readonly scale?: number;
  readonly secrets?: readonly FileReference[];
  readonly security_opt?: readonly string[];
  readonly shm_size?: string;
  readonly stdin_open?: boolean;
  readonly stop_grace_period?: string;
  readonly stop_signal?: string;
  readonly sysctls?: StringMapping;
  readonly tmpfs?: readonly string[];
  readonly tty?: boolean;
  readonly ulimits?: Readonly<Record<string, number | { readonly soft: number; readonly hard: number }>>;
  readonly user?: string;
  readonly volumes?: readonly ServiceVolume[];
  readonly volumes_from?: readonly string[];
  readonly working_dir?: string;
  readonly "x-kubun"?: unknown;
}

export interface ServiceBuildConfig {
  readonly context: string;
  readonly dockerfile?: string;
  readonly dockerfile_inline?: string;
  readonly args?: Readonly<Record<string, string | null>>;
  readonly additional_contexts?: StringMapping;
  readonly labels?: StringMapping;
  readonly target?: string;
  readonly network?: string;
  readonly no_cache?: boolean;
  readonly pull?: boolean;
  readonly shm_size?: string;
  readonly cache_from?: readonly string[];
  readonly extra_hosts?: readonly string[];
  readonly tags?: readonly string[];
  readonly ssh?: readonly string[];
  readonly secrets?: readonly FileReference[];
}

export interface ServiceDependency {
  readonly condition: "service_started" | "service_healthy" | "service_completed_successfully";
  readonly required: boolean;
  readonly restart?: boolean;
}

export interface DeployConfig {
  readonly mode?: string;
  readonly endpoint_mode?: string;
  readonly replicas?: number;
  readonly labels?: StringMapping;
  readonly resources?: { readonly limits?: Resources; readonly reservations?: Resources };
  readonly restart_policy?: { readonly condition?: string; readonly max_attempts?: number };
  readonly update_config?: { readonly order?: string; readonly failure_action?: string };
}

interface Resources {
  readonly cpus?: number;
  readonly memory?: string;
  readonly pids?: number;
  readonly devices?: readonly DeviceRequest[];
}

export interface DeviceRequest {
  readonly driver?: string;
  /** -1 also means all. */
  readonly count?: number | string;
  readonly device_ids?: readonly string[];
  readonly capabilities?: readonly string[];
  readonly options?: object;
}

export interface Healthcheck {
  readonly test?: readonly string[];
  readonly disable?: boolean;
  readonly interval?: string;
  readonly timeout?: string;
  readonly start_period?: string;
  readonly retries?: number;
}

export interface ServiceHook {
  readonly command: readonly string[];
}

export interface ServicePortConfig {
  readonly target: number;
  /** A port or a range. If absent, the cluster chooses a port. */
  readonly published?: string;
  readonly host_ip?: string;
  readonly protocol: string;
  readonly mode?: string;
}

export interface ServiceVolume {
  readonly type: string;
  /** Absent for an anonymous volume. */
  readonly source?: string;
  readonly target: string;
  readonly read_only?: boolean;
  readonly bind?: { readonly propagation?: string; readonly create_host_path?: boolean };
  readonly volume?: { readonly nocopy?: boolean; readonly subpath?: string };
  readonly tmpfs?: { readonly size?: string };
  readonly image?: { readonly subpath?: string };
}

export interface FileReference {
  readonly source: string;
  readonly target?: string;
  readonly uid?: string;
  readonly gid?: string;
  /** In octal. */
  readonly mode?: string;
}

interface Named {
  readonly name: string;
  readonly external?: boolean;
}

export interface ComposeNetwork extends Named {
  readonly driver?: string;
  readonly internal?: boolean;
}

export interface NamedVolume extends Named {
  readonly driver?: string;
  readonly driver_opts?: StringMapping;
  readonly "x-kubun"?: unknown;
}

/** A secret or a config. */
export interface FileObject extends Named {
  readonly file?: string;
  readonly content?: string;
  readonly environment?: string;
}

/** Maximum size of a Compose file or an env file. */
export const composeFileBytesMax = 4 * 2 ** 20;

/** The user's file system. In a browser it contains only the pasted text. */
export interface ProjectFileSystem {
  readonly home: string;
  /**
   * Returns undefined if there is no regular file, and throws if it is unreadable. May stop reading beyond
   * `composeFileBytesMax`.
   */
  read(path: string): Uint8Array | undefined;
  /** Returns the names in a directory, or nothing for any other path. Throws if it is unreadable. */
  list(path: string): readonly string[];
  /** Follows symlinks. Returns undefined if the path does not exist. */
  stat(path: string): FileStat | undefined;
  /** Returns whether `path` is in `directory`, but a symlink leads it out. Absent if there are no symlinks. */
  escapes?(path: string, directory: string): boolean;
}

export interface FileStat {
  readonly isFile: boolean;
  readonly sizeBytes: number;
  /** Absent on systems without Unix permissions. */
  readonly permissions?: { readonly mode: number; readonly uid: number; readonly gid: number } | undefined;
}

export type Environment = Readonly<Record<string, string | undefined>>;

/** Path to a value in a Compose file, such as `["services", "web", "ports", 0]`. */
export type YamlPath = readonly (string | number)[];
