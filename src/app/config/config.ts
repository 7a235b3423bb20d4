/** Builds and validates a node's configuration from its flags and its `--config` file. */
import { auditPolicyKind } from "#apiserver/index.ts";
import {
  parseSchedulerConfiguration,
  type SchedulerConfiguration,
  SchedulerConfigurationError,
} from "#control/scheduler/index.ts";
import { ipFamilyOf } from "#lib/base/index.ts";
import { ConfigError } from "./config-error.ts";
import { readNodeFile } from "./data-directory/node-file.ts";
import { dataPaths } from "./data-directory/paths.ts";
import { optionalFeatures, flagName, type FlagValues, nodeFlags, settingKey } from "./flags/flags.ts";
import { containerLogLimits, kubeletPolicies } from "./flags/kubelet-policies.ts";
import type { NodeFlag } from "./flags/node-flag.ts";
import { peerAddress } from "./flags/read-flag.ts";
import { s3FromEnvironment } from "./flags/s3-settings.ts";
import { checkSnapshotSchedule, noSchedule } from "./flags/snapshot-schedule.ts";
import type { DatastoreConfig, NodeConfig, NodeSettings } from "./node-config.ts";
import { readAccessConfig } from "./user-files/access-config.ts";
import { readAdmissionConfig } from "./user-files/admission-config.ts";
import { readConfigFile, readYamlMap } from "./user-files/config-file.ts";
import { readConfigurationFile } from "./user-files/configuration-file.ts";
import { readRegistries } from "./user-files/registries-file.ts";

/**
 * Returns the validated configuration. Command-line settings take precedence over the `config` file.
 *
 * @param peer the argument of `agent join`
 * @throws ConfigError if a setting or a file that it refers to is invalid
 * @example
 * ```ts
 * const config = resolveConfig({ dataDir: "/srv/kubun", nodeName: "m1" });
 * ```
 */
export function resolveConfig({ config: file, ...given }: NodeSettings, peer?: string): NodeConfig {
  // A repeatable flag that was not given is an empty list.
  const isGiven = (value: NodeSettings[string]): boolean =>
    value !== undefined && !(Array.isArray(value) && value.length === 0);
  const ofCommandLine = Object.fromEntries(Object.entries(given).filter(([, value]) => isGiven(value)));
  const settings: NodeSettings = { ...(file ? readConfigFile(String(file)) : {}), ...ofCommandLine };
  const values = readValues(settings);
  const { schedulerConfigFile, token, s3Endpoint: endpoint, s3Region: region } = values;
  const datastore = datastoreOf(values);
  checkFamilies(values);
  if (settings["snapshotSchedule"] !== undefined) checkSnapshotSchedule(values.snapshotSchedule);
  if (values.auditPolicyFile !== undefined)
    readConfigurationFile("--audit-policy-file", values.auditPolicyFile, auditPolicyKind);
  // Read these files now to report errors before anything starts.
  readAccessConfig(values);
  readRegistries(values);
  if (values.registriesFile !== undefined && (values.runtime === "cri" || values.runtime === "docker")) {
    throw new ConfigError(
      "--private-registry applies only to the embedded runtime; configure mirrors in your container runtime instead",
    );
  }
  if (values.isRemote && values.role === "voter") {
    throw new ConfigError("--remote is for workers, because servers communicate constantly; omit --role voter");
  }
  if (values.apiAddress !== undefined && (values.isRemote || values.role === "worker")) {
    throw new ConfigError("--api-address has no effect on a worker; set it on a server");
  }
  if (values.podNetwork === "cni" && (values.isRemote || values.routedNetworks.length > 0)) {
    const flag = values.isRemote ? "--remote" : "--allow-routing-from";
    throw new ConfigError(`${flag} needs the built-in pod network; omit it, or omit --pod-network cni`);
  }
  if (values.criSocket !== undefined && values.runtime !== "cri") {
    throw new ConfigError("--container-runtime-endpoint requires --runtime cri");
  }
  if (values.admissionConfigFile !== undefined) readAdmissionConfig(values.admissionConfigFile);
  return {
    ...values,
    nodeName: (settings["nodeName"] === undefined && recordedName(values.dataDirectory)) || values.nodeName,
    // Service proxy rules would send the machine's traffic to pods that do not exist.
    ...(values.runtime === "simulated" ? { disabled: new Set([...values.disabled, "proxy" as const]) } : {}),
    ...(values.isApiOnly ? apiOnly(values) : {}),
    ...(values.isApiOnly && settings["snapshotSchedule"] === undefined ? { snapshotSchedule: noSchedule } : {}),
    ...(datastore ? { datastore } : {}),
    ...(peer === undefined ? {} : { join: { peer: peerAddress(peer, "the peer"), token } }),
    ...(schedulerConfigFile ? { scheduler: readSchedulerConfig(schedulerConfigFile) } : {}),
    kubelet: kubeletPolicies(values),
    containerLogs: containerLogLimits(values),
    s3: s3FromEnvironment({ ...(endpoint ? { endpoint } : {}), ...(region ? { region } : {}) }),
  };
}

/**
 * Disables ServiceAccount admission, which would reject every pod because no controller creates the `default`
 * ServiceAccount.
 */
function apiOnly({ disabledAdmissionPlugins, enabledAdmissionPlugins }: FlagValues): Partial<FlagValues> {
  const more = enabledAdmissionPlugins.includes("ServiceAccount") ? [] : ["ServiceAccount"];
  return {
    disabled: new Set(optionalFeatures),
    runtime: "simulated",
    disabledAdmissionPlugins: [...disabledAdmissionPlugins, ...more],
  };
}

/**
 * Returns the saved node name, so that a node keeps it when the hostname changes, for example through DHCP. An
 * unreadable file is reported later.
 */
function recordedName(dataDirectory: string): string | undefined {
  try {
    return readNodeFile(dataPaths(dataDirectory).node)?.nodeName;
  } catch {
    return undefined;
  }
}

function readValues(settings: NodeSettings): FlagValues {
  const flags = Object.entries<NodeFlag>(nodeFlags);
  const byName = new Map(flags.map(([, flag]) => [flagName(flag), flag]));
  const textOf = (name: string): string => textOrDefault(byName.get(name)!) ?? "";
  const textOrDefault = (flag: NodeFlag): string | undefined => {
    const value = settings[settingKey(flag)];
    if (value !== undefined) return String(value);
    return typeof flag.default === "function" ? flag.default(textOf) : flag.default;
  };
  const valueOf = (flag: NodeFlag): unknown => {
    if (flag.readList) return flag.readList(listOf(settings[settingKey(flag)]), flagName(flag));
    const text = textOrDefault(flag);
    return text === undefined ? undefined : flag.read!(text, flagName(flag));
  };
  return Object.fromEntries(flags.map(([name, flag]) => [name, valueOf(flag)])) as unknown as FlagValues;
}

function listOf(value: NodeSettings[string]): readonly string[] {
  const texts = value === undefined ? [] : Array.isArray(value) ? (value as readonly string[]) : [String(value)];
  return texts.flatMap((each) => each.split(",")).filter((each) => each !== "");
}

function checkFamilies({ podCidr, serviceCidr, dnsAddress }: FlagValues): void {
  const [ofPods, ofServices] = [podCidr, serviceCidr].map((text) => text.split(",").map(ipFamilyOf).join(" and "));
  if (ofPods !== ofServices) {
    throw new ConfigError(
      `--pod-cidr has ${ofPods}, but --service-cidr has ${ofServices}; give both the same families in the same order`,
    );
  }
  if (!ofPods!.includes(ipFamilyOf(dnsAddress))) {
    throw new ConfigError(`--dns-address ${dnsAddress} is unreachable from pods, which have only ${ofPods}`);
  }
}

function datastoreOf(values: FlagValues): DatastoreConfig | undefined {
  const { datastoreEndpoints: endpoints, datastoreCa: ca, datastoreCert: cert, datastoreKey: key } = values;
  const tls = Object.fromEntries(Object.entries({ ca, cert, key }).filter(([, pem]) => pem !== undefined));
  const [first] = Object.keys(tls);
  if (endpoints.length === 0) {
    if (first === undefined) return undefined;
    throw new ConfigError(`--datastore-${first}file requires --datastore-endpoint`);
  }
  if ((cert === undefined) !== (key === undefined)) {
    throw new ConfigError("--datastore-certfile and --datastore-keyfile must be used together");
  }
  return { endpoints, ...(first === undefined ? {} : { tls }) };
}

/** Reads a KubeSchedulerConfiguration in kube-scheduler's format. */
function readSchedulerConfig(path: string): SchedulerConfiguration {
  try {
    return parseSchedulerConfiguration(readYamlMap(path));
  } catch (error) {
    if (!(error instanceof SchedulerConfigurationError)) throw error;
    throw new ConfigError(`${path}: ${error.message.replaceAll("\n", `\n${path}: `)}`, { cause: error });
  }
}
