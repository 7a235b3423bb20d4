/** Connects pods as the node's CNI configuration says: in this process if it lists only kubun, else through plugins. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import {
  type Cidr,
  cidrContainsIpString,
  type Diagnosis,
  errorMessage,
  formatCidr,
  KeyedLock,
  raceTimeout,
  type World,
} from "#lib/base/index.ts";
import { removeTreeSync } from "#lib/linux/io.ts";
import { redirectDockerDns } from "../docker-dns.ts";
import { ownerIdOf } from "../network.ts";
import { forgetDnsClient, recordDnsClient } from "../pool.ts";
import type { AttachRequest, PodNetwork } from "../types.ts";
import { type CniAttachment, CniAttachments } from "./attachments.ts";
import type { ConfigList, PluginConfig } from "./config-list.ts";
import { type CniDirectories, standardCniDirectories } from "./directories.ts";
import { CniAddError, PluginExecutor, type PluginFailure } from "./execute.ts";
import { CniConfigMonitor } from "./monitor.ts";
import { NamedNetworkNamespaces } from "./named-namespaces.ts";
import { removeBuiltInPlugin, serveBuiltInPlugin } from "./built-in-plugin.ts";
import { type CniResult, podIpsOf } from "./result.ts";
import { deletePodInterface, readVethPair, routeRepliesThroughNode, setLoopbackUp } from "./veth-pair.ts";

export interface CniNetworkOptions {
  readonly world: World;
  /** The pod network's state directory. */
  readonly directory: string;
  /** Absent if another plugin owns the pod network. */
  readonly builtIn: PodNetwork | undefined;
  /** The cluster's pod CIDRs, the primary one first. */
  readonly clusterCidrs: readonly Cidr[];
  /** The command that runs the agent binary, for kubun's plugin. */
  readonly agentCommand: readonly string[];
  readonly directories?: CniDirectories;
  /** Applies to each plugin call. Defaults to a minute. */
  readonly timeoutMs?: number;
}

/** After this long, a pod's deletion continues, and its DEL finishes in the background. */
const detachWaitMs = 5_000;
/** A plugin that fails ADD often fails DEL too. The specification requires it to undo its own work on failure. */
const deletesAfterFailedAddMax = 3;
/** With this many unfinished cleanups, no new pod is attached, because each would add a record and a retry. */
const pendingCleanupsMax = 250;

interface Cleanup {
  failures: number;
  error?: string;
  deleting?: Promise<void> | undefined;
  /** The plugins that have allocated nothing, because ADD failed in them or before them. */
  readonly unused: readonly PluginConfig[];
}

/** Frees the namespaces of pods that have stopped without an agent. The next agent releases their addresses. */
export function releasePodNamespaces(directory: string): void {
  new NamedNetworkNamespaces(ownerIdOf(directory)).retain([]);
}

export class CniNetwork implements PodNetwork {
  readonly monitor: CniConfigMonitor;
  readonly #options: CniNetworkOptions;
  readonly #builtIn: PodNetwork | undefined;
  readonly #directories: CniDirectories;
  readonly #executor: PluginExecutor;
  readonly #attachments: CniAttachments;
  readonly #namespaces: NamedNetworkNamespaces;
  readonly #locks = new KeyedLock();
  /** Sandboxes whose plugins must run again, because the built-in network is about to repair their interface. */
  readonly #broken = new Set<string>();
  /** The error of each running sandbox whose plugins failed to run again. */
  readonly #failedRepairs = new Map<string, string>();
  /** Sandboxes that have stopped, and whose DEL has not succeeded yet. */
  readonly #leaving = new Map<string, Cleanup>();

  constructor(options: CniNetworkOptions) {
    const { world, directory, builtIn, agentCommand, directories = standardCniDirectories, timeoutMs } = options;
    const execution = { clock: world.clock, directories, timeoutMs };
    this.monitor = new CniConfigMonitor({ ...execution, agentCommand, hasBuiltInNetwork: builtIn !== undefined });
    this.#options = options;
    this.#builtIn = builtIn;
    this.#directories = directories;
    this.#executor = new PluginExecutor(execution);
    this.#attachments = new CniAttachments(join(directory, "cni"));
    this.#namespaces = new NamedNetworkNamespaces(ownerIdOf(directory));
  }

  /** One problem for each pod whose plugins keep failing. */
  get podProblems(): readonly Diagnosis<"CniCleanupFailed" | "PodNetworkBroken">[] {
    const detailOf = (sandboxId: string, error: string) => {
      const { namespace, name } = this.#attachments.get(sandboxId)!.request.pod;
      return `Pod ${namespace}/${name}: ${error}`;
    };
    const repairs = [...this.#failedRepairs].map(([sandboxId, error]) => ({
      code: "PodNetworkBroken" as const,
      detail: detailOf(sandboxId, error),
      remedy: "Repair the plugin; kubun keeps retrying. Or delete the pod.",
    }));
    const cleanups = [...this.#leaving].flatMap(([sandboxId, { error }]) => {
      if (error === undefined) return [];
      const remedy = `Repair the plugin; kubun keeps retrying. If the plugin is gone for good, delete ${this.#attachments.pathOf(sandboxId)} on this node.`;
      return [{ code: "CniCleanupFailed" as const, detail: detailOf(sandboxId, error), remedy }];
    });
    return [...repairs, ...cleanups];
  }

  async start(): Promise<void> {
    await this.#builtIn?.start();
    if (this.#attachments.sandboxIds().length === 0) this.#attachments.load();
  }

  async attach(given: AttachRequest): Promise<{ readonly ips: readonly string[] }> {
    const { sandboxId } = given;
    const isKnown = this.#attachments.get(sandboxId) ?? this.#builtIn?.deviceOf(sandboxId);
    const selection = isKnown ? undefined : this.monitor.select();
    if (selection?.type === "plugins" && this.#leaving.size >= pendingCleanupsMax)
      throw new Error(`CNI plugins have failed to release ${this.#leaving.size} earlier pods; see "agent status"`);
    const request = { ...given, netnsPath: this.#namespaces.add(sandboxId, given.netnsPath) };
    try {
      if (selection?.type === "plugins")
        return await this.#locks.run(sandboxId, () => this.#add(selection.list, request));
      if (this.#attachments.get(sandboxId)) return await this.#locks.run(sandboxId, () => this.#reattach(sandboxId));
      return await this.#builtIn!.attach(request);
    } catch (error) {
      if (!isKnown) await this.#detach(sandboxId, error instanceof CniAddError ? error.unused : []);
      throw error;
    }
  }

  async #add(list: ConfigList, request: AttachRequest): Promise<{ readonly ips: readonly string[] }> {
    const { netnsPath, dockerDns, pod } = request;
    await this.#attachments.save({ list, request });
    setLoopbackUp(netnsPath);
    const builtIn = this.#builtIn;
    let createdMac: string | undefined;
    await using _plugin =
      builtIn &&
      serveBuiltInPlugin(pod.uid, async () => {
        const { ips } = await builtIn.attach(request);
        createdMac = readVethPair(netnsPath)?.pod.mac;
        return ips;
      });
    const result = await this.#executor.add(list, request);
    const pair = readVethPair(netnsPath);
    if (builtIn && createdMac === undefined)
      throw new Error(`the CNI network "${list.name}" did not call kubun's plugin`);
    // The host does not use ARP for its pods, so it must be told if a plugin such as `tuning` has changed the MAC.
    if (builtIn && pair?.pod.mac !== createdMac) await builtIn.attach(request);
    if (dockerDns) redirectDockerDns(netnsPath, dockerDns.address);
    const ips = this.#ipsOf(result);
    // Masquerading, DNS and the egress guards all recognize pods by these ranges.
    if (ips.length === 0) {
      throw new Error(
        `the CNI network "${list.name}" gave the pod ${podIpsOf(result).join(" and ") || "no address"}; ` +
          `configure it to use the cluster's pod CIDR, ${this.#options.clusterCidrs.map(formatCidr).join()}`,
      );
    }
    if (builtIn) routeRepliesThroughNode(netnsPath, ips);
    else recordDnsClient(this.#options.directory, { ...request, namespace: pod.namespace }, ips);
    await this.#attachments.save({ list, request, result, ...(pair && { device: pair.host.name }) });
    return { ips };
  }

  /** Runs all plugins again if necessary, because what they added to an interface is lost when it is replaced. */
  async #reattach(sandboxId: string): Promise<{ readonly ips: readonly string[] }> {
    const { list, request, result } = this.#attachments.get(sandboxId)!;
    if (result !== undefined && !this.#broken.has(sandboxId)) return { ips: this.#ipsOf(result) };
    try {
      const [failure] = await this.#executor.delete(list, request, result);
      if (failure) throw failure.error;
      // Plugins refuse a namespace that already has the interface. The built-in network keeps the address reserved.
      deletePodInterface(request.netnsPath);
      const attached = await this.#add(list, request);
      this.#failedRepairs.delete(sandboxId);
      return attached;
    } catch (error) {
      this.#failedRepairs.set(sandboxId, errorMessage(error));
      // A pod with only some of its plugins could bypass a policy or a bandwidth limit.
      deletePodInterface(request.netnsPath);
      throw error;
    }
  }

  #ipsOf(result: CniResult): readonly string[] {
    const ips = podIpsOf(result);
    return this.#options.clusterCidrs.flatMap((cidr) => ips.filter((ip) => cidrContainsIpString(cidr, ip)));
  }

  deviceOf(sandboxId: string): string | undefined {
    return this.#builtIn?.deviceOf(sandboxId) ?? this.#attachments.get(sandboxId)?.device;
  }

  detach(sandboxId: string): Promise<void> {
    return this.#detach(sandboxId, []);
  }

  async #detach(sandboxId: string, unused: Cleanup["unused"]): Promise<void> {
    if (this.#leaving.has(sandboxId)) return;
    if (this.#attachments.get(sandboxId) === undefined) return this.#release(sandboxId);
    this.#leaving.set(sandboxId, { failures: 0, unused });
    await raceTimeout(this.#options.world.clock, detachWaitMs, { result: this.#leave(sandboxId), late: undefined });
  }

  /** Tries DEL once, unless it is already running. Never rejects. */
  #leave(sandboxId: string): Promise<void> {
    const cleanup = this.#leaving.getOrInsert(sandboxId, { failures: 0, unused: [] });
    return (cleanup.deleting ??= this.#locks.run(sandboxId, async () => {
      this.#failedRepairs.delete(sandboxId);
      // Release even after a failure, because the pod's replacement may need the same host ports or LAN address.
      const failures = await this.#delete(this.#attachments.get(sandboxId)!)
        .finally(() => this.#release(sandboxId))
        .catch((error: unknown) => [{ plugin: undefined, error }]);
      cleanup.deleting = undefined;
      if (failures[0] && cleanup.failures++ === 0)
        this.#options.world.log.warn("failed to release a pod's network", { sandboxId, error: failures[0].error });
      const leak = failures.find(({ plugin }) => plugin === undefined || !cleanup.unused.includes(plugin));
      if (leak) cleanup.error = errorMessage(leak.error);
      else if (failures.length === 0 || cleanup.failures >= deletesAfterFailedAddMax) {
        this.#leaving.delete(sandboxId);
        this.#attachments.remove(sandboxId);
      }
    }));
  }

  async #delete({ list, request, result }: CniAttachment): Promise<readonly PluginFailure[]> {
    const { sandboxId } = request;
    const netnsPath = this.#namespaces.has(sandboxId) ? request.netnsPath : "";
    // A user who has deleted the file has given up on the plugin.
    if (!existsSync(this.#attachments.pathOf(sandboxId))) return [];
    return this.#executor.delete(list, { ...request, netnsPath }, result);
  }

  async #release(sandboxId: string): Promise<void> {
    if (this.#builtIn) await this.#builtIn.detach(sandboxId);
    else forgetDnsClient(this.#options.directory, sandboxId);
    this.#namespaces.remove(sandboxId);
  }

  /** Does not wait for DEL, because a plugin may need a pod that has yet to start. */
  async retain(sandboxIds: ReadonlySet<string>): Promise<void> {
    const stale = this.#attachments.sandboxIds().filter((id) => !sandboxIds.has(id));
    const kept = new Set([...sandboxIds, ...stale]);
    await this.#builtIn?.retain(kept);
    this.#namespaces.retain(kept);
    for (const sandboxId of stale) void this.#leave(sandboxId);
  }

  async repair(rewire: (sandboxId: string) => Promise<void>): Promise<void> {
    for (const sandboxId of this.#leaving.keys()) void this.#leave(sandboxId);
    // An agent that was killed while it ran a pod's plugins again has left the pod with only some of them.
    for (const sandboxId of this.#attachments.sandboxIds()) {
      if (this.#leaving.has(sandboxId) || this.#attachments.get(sandboxId)?.result !== undefined) continue;
      await rewire(sandboxId).catch((error: unknown) =>
        this.#options.world.log.warn("failed to run a pod's CNI plugins again", { sandboxId, error }),
      );
    }
    await this.#builtIn?.repair(async (sandboxId) => {
      this.#broken.add(sandboxId);
      await rewire(sandboxId).finally(() => this.#broken.delete(sandboxId));
    });
  }

  /** Tries each DEL once. That fails for plugins that ran in pods, which are gone by now. */
  async destroy(): Promise<void> {
    this.#attachments.load();
    const { log } = this.#options.world;
    const deletions = this.#attachments.sandboxIds().map(async (sandboxId) => {
      const attachment = this.#attachments.get(sandboxId)!;
      const { namespace, name } = attachment.request.pod;
      const fields = {
        pod: `${namespace}/${name}`,
        addresses: attachment.result && podIpsOf(attachment.result).join(),
      };
      for (const { error } of await this.#delete(attachment))
        log.error("a CNI plugin may still reserve a pod's addresses; release them in the plugin", { ...fields, error });
    });
    await Promise.all(deletions);
    this.#namespaces.retain([]);
    removeBuiltInPlugin(this.#directories);
    await this.#builtIn?.destroy();
    removeTreeSync(this.#options.directory);
  }
}
