/** Checks of this machine. They need no cluster, and leave nothing behind. */
import { Resolver } from "node:dns/promises";
import { existsSync, readFileSync } from "node:fs";
import {
  type Check,
  type CheckOutcome,
  findFirewallCommand,
  checkPassed,
  outcomesOrPassed,
  checkSkipped,
} from "#app/checks/index.ts";
import { bindAddress, clusterIpFamilies, containerdSocket, dataPaths, type NodeConfig } from "#app/config/index.ts";
import { findDetachedProcesses } from "#app/config/io.ts";
import {
  checkPort,
  findCidrConflicts,
  findListener,
  findMissingCgroupControllers,
  type PortCheck,
  requiredPortsOf,
  usesDataplane,
} from "#app/preflight/index.ts";
import { resticInstallHint } from "#features/backup/restic/index.ts";
import { findRestic } from "#features/backup/restic/io.ts";
import { errorMessage, lookupTable } from "#lib/base/index.ts";
import { highestMappedId, hostUserNamespace, isClockSynchronized } from "#lib/linux/io.ts";
import { poolPathsOf } from "#node/kubelet/index.ts";
import { probeNftables } from "#node/proxy/io.ts";
import { detectAppArmor } from "#node/runtime/io.ts";
import { hostMemoryBytes } from "#lib/base/io.ts";
import { netfilterBatchBytesMax } from "#lib/netlink/index.ts";
import { checkDisk, checkFsyncLatency } from "./disk.ts";
import { checkFiles } from "./files.ts";
import { checkImages } from "./images.ts";
import { checkPool } from "./pool.ts";
import { checkStore } from "./store.ts";
import { checkTestContainer } from "./test-container/check.ts";

export interface MachineCheckContext {
  readonly config: NodeConfig;
  /** `new` means that no node has ever started here, so it owns no address or port yet. */
  readonly node: "new" | "stopped" | "running";
  /** Whether to run a test container, which takes about a second. */
  readonly testsContainer?: boolean;
}

export const machineChecks = lookupTable<Check<MachineCheckContext>>({
  containers: checkContainers,
  apparmor: checkAppArmor,
  selinux: checkSeLinux,
  privileges: checkPrivileges,
  memory: checkMemory,
  disk: ({ config }) => checkDisk(config.dataDirectory, config.kubelet.eviction.thresholds),
  fsync: ({ config }) => (config.role === "worker" || config.datastore ? [] : checkFsyncLatency(config.dataDirectory)),
  clock: checkClock,
  ports: checkPorts,
  firewall: checkFirewall,
  addresses: checkAddresses,
  dns: checkNames,
  restic: checkRestic,
  files: ({ config, node }) => (node === "new" ? [] : checkFiles(config.dataDirectory, node)),
  images: checkImagesBriefly,
  pool: ({ config, node }) =>
    node === "running" && existsSync(poolPathsOf(dataPaths(config.dataDirectory).kubelet).root)
      ? checkPool(config.dataDirectory)
      : [],
  store: ({ config, node }) => (node === "running" ? checkStore(config.dataDirectory) : []),
});

/** A node must respond to the cluster-wide check within 15 s. */
const imageCheckMsMax = 5_000;

function checkImagesBriefly({
  config,
  node,
}: MachineCheckContext): Promise<readonly CheckOutcome[]> | CheckOutcome | CheckOutcome[] {
  if (config.runtime !== "embedded" || node === "new" || !existsSync(dataPaths(config.dataDirectory).runtime))
    return [];
  if (node === "stopped") return checkSkipped("the agent must be running to verify images");
  return checkImages(config.dataDirectory, imageCheckMsMax);
}

function checkContainers({ config, testsContainer }: MachineCheckContext): ReturnType<Check<unknown>> {
  if (config.runtime === "simulated" || config.disabled.has("kubelet")) return [];
  if (process.platform !== "linux") {
    return {
      code: "RuntimeUnavailable",
      detail: "pods need Linux",
      remedy: 'Run "agent local create" for a cluster in Docker.',
    };
  }
  const missing = findMissingCgroupControllers(config);
  if (missing) return missing;
  if (!testsContainer) return [];
  if (process.getuid?.() !== 0) {
    return { code: "RuntimeUnavailable", detail: "pods need root", remedy: "Run this command with sudo." };
  }
  return config.runtime === "embedded" ? checkTestContainer(config) : checkDaemon(config);
}

/** A test container would leave an image in a daemon that kubun does not own, so this checks only prerequisites. */
function checkDaemon(config: NodeConfig): CheckOutcome | CheckOutcome[] {
  const families = config.podNetwork === "cni" ? [] : clusterIpFamilies(config);
  const detail = families.map(probeNftables).find((each) => each !== undefined);
  if (detail !== undefined) return { code: "NftablesUnavailable", detail };
  if (config.runtime === "docker" && process.env["DOCKER_HOST"]) return [];
  const socket = config.runtime === "cri" ? (config.criSocket ?? containerdSocket) : "/var/run/docker.sock";
  if (!existsSync(socket)) return { code: "RuntimeUnavailable", detail: `${socket} does not exist` };
  return checkPassed(`${socket} exists; only the embedded runtime is tested with a container`);
}

function checkAppArmor({ config }: MachineCheckContext): CheckOutcome | CheckOutcome[] {
  const support = config.runtime === "embedded" ? detectAppArmor() : "unavailable";
  if (support === "unavailable") return [];
  if (support === "available") return checkPassed("containers run with a default profile");
  const code = "AppArmorUnavailable";
  const detail = "the kernel has AppArmor, but containers get no profile of their own, because";
  if (support === "noParser") return { code, detail: `${detail} apparmor_parser is missing` };
  return {
    code,
    detail: `${detail} this node may not load profiles`,
    remedy:
      "Mount securityfs at /sys/kernel/security. In a container, ask its host for an AppArmor namespace, or use a VM.",
  };
}

function checkSeLinux({ config }: MachineCheckContext): CheckOutcome | CheckOutcome[] {
  const path = "/sys/fs/selinux/enforce";
  if (config.runtime !== "embedded" || !existsSync(path) || readFileSync(path, "utf8").trim() !== "1") return [];
  const detail = "SELinux is enforcing, but does not confine containers, which run in the agent's own domain";
  return { code: "SELinuxUnsupported", detail };
}

/** Twice the size of the rules that one namespace may cause. */
const ruleBytesMin = 16 * 2 ** 20;

function checkPrivileges({ config }: MachineCheckContext): CheckOutcome | CheckOutcome[] {
  const namespace = config.runtime === "simulated" ? undefined : hostUserNamespace();
  if (namespace === undefined) return [];
  const limits: CheckOutcome = {
    code: "UnprivilegedContainer",
    detail:
      "in an unprivileged container, the agent and Guaranteed pods have no protection from the OOM killer, memory volumes can be swapped, and pods " +
      `cannot use hostUsers: false, IDs above ${highestMappedId(namespace.uid)}, NFS or block volumes`,
  };
  const bytes = netfilterBatchBytesMax();
  if (bytes >= ruleBytesMin) return limits;
  const detail = `once the rules for Services or NetworkPolicies exceed ${Math.floor(bytes / 1024)} KiB, this node cannot update them`;
  return [limits, { code: "SocketBufferSmall", detail }];
}

function checkMemory(): CheckOutcome {
  const mebibytes = Math.round(hostMemoryBytes() / 2 ** 20);
  if (mebibytes >= 450) return checkPassed(`${mebibytes} MiB`);
  return { code: "MemoryTooSmall", detail: `${mebibytes} MiB leaves little memory for pods` };
}

/** Any earlier time predates kubun, so the clock must be wrong. */
const earliestMs = Date.UTC(2026, 0);

function checkClock(): CheckOutcome {
  if (Date.now() < earliestMs)
    return {
      code: "ClockWrong",
      detail: `the clock shows ${new Date().toISOString()}, so other machines' certificates are not valid yet`,
    };
  return isClockSynchronized()
    ? checkPassed("synchronized")
    : { code: "ClockNotSynchronized", detail: "the clock is not synchronized with a time server" };
}

function checkPorts({ config, node }: MachineCheckContext): readonly CheckOutcome[] {
  if (node === "running") return [];
  const address = bindAddress(config);
  // A stopped node's proxy keeps running for a while, and the next start takes over its ports.
  const detached = findDetachedProcesses(dataPaths(config.dataDirectory));
  const isOwnProxy = (port: number): boolean => detached.some(({ pid }) => pid === findListener(port)?.pid);
  const web = [
    { address, port: config.httpPort, flag: "--http-port", needs: "the Ingress proxy" },
    { address, port: config.httpsPort, flag: "--https-port", needs: "the Ingress proxy" },
  ].filter(({ port }) => !config.disabled.has("ingress") && !isOwnProxy(port));
  const attempt =
    (code: "PortUnavailable" | "IngressPortUnavailable") =>
    (port: PortCheck): readonly CheckOutcome[] => {
      try {
        checkPort(port);
        return [];
      } catch (error) {
        const [detail = "", ...advice] = errorMessage(error).split("; ");
        const remedy = `${advice.join("; ").replace(/^./, (letter) => letter.toUpperCase()) || `Try ${port.flag}`}.`;
        return [{ code, detail, remedy }];
      }
    };
  const own = requiredPortsOf(config);
  // A node works without Ingresses.
  const taken = [...own.flatMap(attempt("PortUnavailable")), ...web.flatMap(attempt("IngressPortUnavailable"))];
  return outcomesOrPassed(taken, `${[...new Set([...own, ...web].map(({ port }) => port))].join(", ")} are free`);
}

/** kubun cannot tell which ports an administrator has already opened, so only a new node gets a warning. */
async function checkFirewall({ config, node }: MachineCheckContext): Promise<CheckOutcome | CheckOutcome[]> {
  if (config.runtime === "simulated" || process.getuid?.() !== 0) return [];
  const opening = await findFirewallCommand(config);
  if (opening === undefined) return [];
  const message = `${opening.firewalls} controls which ports other machines can reach`;
  const remedy = `To open the cluster ports to this network and the Ingress ports to everyone, run: ${opening.command}`;
  return node === "new" ? { code: "FirewallActive", detail: message, remedy } : checkPassed(`${message}. ${remedy}`);
}

/** Skipped for a joining node, which gets its ranges from the cluster. */
function checkAddresses({ config, node }: MachineCheckContext): readonly CheckOutcome[] {
  if (node !== "new" || config.join || !usesDataplane(config)) return [];
  const clashes = findCidrConflicts(config).map(
    ({ message, flag }) =>
      ({
        code: "AddressRangeInUse",
        detail: message,
        remedy: `Choose another range with ${flag}, or remove the cluster that left this address behind.`,
      }) as const,
  );
  return outcomesOrPassed(clashes, `no device has an address in ${config.podCidr} or ${config.serviceCidr}`);
}

/** Tries twice, for one second each. Returns the addresses, or the error code. */
async function lookUp(name: string): Promise<readonly string[] | string> {
  const resolver = new Resolver({ timeout: 1000, tries: 2 });
  const limit = setTimeout(() => resolver.cancel(), 3000);
  return resolver
    .resolve4(name)
    .catch(({ code, message }: NodeJS.ErrnoException) => (code === "ECANCELLED" ? "no answer" : (code ?? message)))
    .finally(() => clearTimeout(limit));
}

async function checkNames({ config }: MachineCheckContext): Promise<CheckOutcome | CheckOutcome[]> {
  if (config.runtime === "simulated") return [];
  const registry = "registry-1.docker.io";
  const answer = await lookUp(registry);
  if (typeof answer !== "string") return checkPassed(`${registry} resolves`);
  return { code: "RegistryNotResolved", detail: `the name servers cannot resolve ${registry} (${answer})` };
}

function checkRestic({ config }: MachineCheckContext): CheckOutcome | CheckOutcome[] {
  if (config.runtime === "simulated") return [];
  const binary = findRestic();
  return binary
    ? checkPassed(`${binary} can make backups`)
    : {
        code: "ResticMissing",
        detail: 'it is not installed, and "agent backup" needs it',
        remedy: `${resticInstallHint}.`,
      };
}
