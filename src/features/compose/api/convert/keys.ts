/**
 * Classifies every Compose file key, so that none is ignored silently. An unsupported key causes a warning. It causes
 * an error instead if the key affects security or the application cannot work without the key.
 */
import { isJsonObject } from "#lib/base/index.ts";
import type { YamlPath } from "../model.ts";
import type { Diagnostics } from "../diagnostics.ts";

/** A nested table applies to the keys below, or to the keys of each list item. `*` matches any name. */
type KeySupport = true | readonly [action: "warn" | "reject", reason: string] | Table;

interface Table {
  readonly [key: string]: KeySupport;
}

const all = (names: string, support: KeySupport): Table =>
  Object.fromEntries(names.split(" ").map((name) => [name, support]));
const supported = (names: string) => all(names, true);
const withoutEffect = (names: string, reason: string) => all(names, ["warn", `has no effect, because ${reason}`]);
const rejected = (names: string, reason: string) => all(names, ["reject", `cannot work, because ${reason}`]);

const hook: Table = {
  command: true,
  ...rejected("user privileged working_dir environment", "a hook runs with its container's settings"),
};
const reference: Table = supported("source target mode uid gid");
const onlyLabels = "only Docker uses these labels";

export const serviceKeySupport: Table = {
  ...supported(
    "annotations attach cap_add cap_drop command container_name cpu_period cpu_quota cpus depends_on devices",
  ),
  ...supported(
    "dns_opt dns_search entrypoint env_file environment expose extends extra_hosts group_add hostname image init",
  ),
  ...supported(
    "ipc label_file labels links mem_limit mem_reservation network_mode pid pids_limit platform privileged profiles",
  ),
  ...supported(
    "pull_policy read_only restart runtime scale security_opt shm_size stdin_open stop_grace_period stop_signal",
  ),
  ...supported("gpus sysctls tmpfs tty ulimits user volumes_from working_dir"),
  ...all("configs secrets", reference),
  ...all("post_start pre_stop", hook),
  build: {
    ...supported(
      "additional_contexts args cache_from context dockerfile dockerfile_inline extra_hosts labels network no_cache",
    ),
    ...supported("pull secrets shm_size ssh tags target"),
    ...withoutEffect(
      "cache_to entitlements isolation platforms privileged provenance sbom ulimits",
      "kubun does not pass it to the builder",
    ),
  },
  deploy: {
    ...supported("mode replicas labels"),
    resources: {
      limits: supported("cpus memory pids"),
      reservations: {
        ...supported("cpus memory devices"),
        ...rejected("generic_resources", "it is specific to Docker Swarm; reserve a GPU under devices"),
      },
    },
    restart_policy: {
      ...supported("condition max_attempts"),
      ...withoutEffect("delay window", "restarts use exponential backoff"),
    },
    update_config: {
      ...supported("order failure_action"),
      ...withoutEffect("parallelism delay monitor max_failure_ratio", "a rollout stops at the first unhealthy pod"),
    },
    ...withoutEffect("placement", "kubun reads x-kubun.node instead"),
    ...supported("endpoint_mode"),
    ...withoutEffect("rollback_config", "it is specific to Docker Swarm"),
  },
  // Until a container is healthy, it is checked more often than any start_interval would ask for.
  healthcheck: supported("test disable interval timeout retries start_period start_interval"),
  networks: {
    "*": {
      aliases: true,
      ...withoutEffect(
        "ipv4_address ipv6_address link_local_ips mac_address",
        "the cluster assigns addresses; use the service name",
      ),
      ...withoutEffect("interface_name driver_opts priority gw_priority", "a pod has a single network interface"),
    },
  },
  // Docker Compose also ignores name and app_protocol.
  ports: supported("target published host_ip protocol mode name app_protocol"),
  volumes: {
    // Docker on Linux also ignores consistency.
    ...supported("type source target read_only consistency image"),
    bind: {
      ...supported("propagation create_host_path"),
      ...withoutEffect("selinux", "kubun does not set SELinux labels"),
      ...rejected("recursive", "bind mounts are always recursive"),
    },
    volume: { ...supported("nocopy subpath"), ...withoutEffect("labels", onlyLabels) },
    tmpfs: { size: true, ...withoutEffect("mode", "a tmpfs is always writable by every user in the container") },
  },
  ...withoutEffect(
    "blkio_config storage_opt",
    "kubun does not limit disk I/O or the size of a container's writable layer",
  ),
  ...withoutEffect("cpu_count cpu_percent isolation credential_spec", "it applies only to Windows containers"),
  ...withoutEffect("cpu_shares cpuset cpu_rt_period cpu_rt_runtime", "kubun allocates CPU by cpus and reservations"),
  ...withoutEffect(
    "mem_swappiness memswap_limit oom_kill_disable oom_score_adj",
    "kubun derives this from the memory reservation",
  ),
  ...withoutEffect("cgroup cgroup_parent uts", "each pod has its own cgroup and host name"),
  ...withoutEffect("develop", "agent compose has no watch command"),
  ...withoutEffect("dns", "pods use the cluster DNS; configure other servers with a DNSConfig (docs/guides/dns.md)"),
  ...withoutEffect("domainname mac_address", "the cluster assigns names and addresses"),
  ...withoutEffect("external_links", "a service in another project is reachable as SERVICE.PROJECT"),
  ...withoutEffect("logging", "each node stores and rotates its container logs"),
  ...withoutEffect("pull_refresh_after", "new images are fetched with agent compose pull"),
  ...rejected("device_cgroup_rules", "a container may open only the devices listed under devices"),
  ...rejected("models provider use_api_socket", "it needs Docker, which the cluster does not run"),
  ...rejected(
    "pre_start",
    "kubun does not run these hooks; use a service and the condition service_completed_successfully",
  ),
  ...rejected("umask", "containers always start with umask 022"),
  ...rejected("userns_mode", "kubun has no such setting; a pod gets its own user namespace with hostUsers: false"),
};

const fileObject: Table = {
  ...supported("name external file environment content"),
  ...withoutEffect("labels", onlyLabels),
  ...rejected("driver driver_opts template_driver", "it needs a Docker plugin"),
};

const projectTable: Table = {
  name: true,
  services: { "*": serviceKeySupport },
  networks: {
    "*": {
      ...supported("name external internal driver attachable"),
      ...withoutEffect("ipam enable_ipv4 enable_ipv6 driver_opts", "all pods get their addresses from the pod network"),
      ...withoutEffect("labels", onlyLabels),
    },
  },
  volumes: { "*": { ...supported("name external driver driver_opts"), ...withoutEffect("labels", onlyLabels) } },
  ...all("secrets configs", { "*": fileObject }),
  ...rejected("models", "it needs Docker, which the cluster does not run"),
  ...rejected("jobs", "kubun reads only services; use a service with x-kubun.schedule instead"),
};

export function checkKeySupport(
  value: unknown,
  notes: Diagnostics,
  table: Table = projectTable,
  path: YamlPath = [],
): void {
  if (Array.isArray(value))
    return value.forEach((item, index) => checkKeySupport(item, notes, table, [...path, index]));
  if (!isJsonObject(value)) return;
  for (const [key, each] of Object.entries(value)) {
    const support = table["*"] ?? (Object.hasOwn(table, key) ? table[key] : undefined);
    const isEmpty = each === null || each === false || (typeof each === "object" && Object.keys(each).length === 0);
    // The specification reserves x- keys for extensions and YAML anchors.
    if (support === true || isEmpty || (support === undefined && key.startsWith("x-"))) continue;
    if (support === undefined) notes.warn([...path, key], "has no effect, because kubun does not know it");
    else if (!Array.isArray(support)) checkKeySupport(each, notes, support as Table, [...path, key]);
    else notes[support[0] as "warn" | "reject"]([...path, key], support[1] as string);
  }
}
