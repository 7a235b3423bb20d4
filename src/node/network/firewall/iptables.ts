/**
 * The iptables `filter` table, which Docker and ufw also use. kubun changes the table through the iptables command,
 * because iptables refuses to list a table that contains rules written by another tool.
 */
import { existsSync, readFileSync } from "node:fs";
import type { BlockingFirewall } from "#lib/firewall/index.ts";
import { formatCidr, type IpFamily } from "#lib/base/index.ts";
import { runProgram } from "#lib/base/io.ts";
import { findHostProgram } from "#lib/linux/io.ts";
import { jumpRuleCommentOf, type Firewall, selectByFamily } from "./firewall.ts";
import { mirrorIptables, mirrorPrefix, type PortRange, type PublishedPorts } from "./input-mirror.ts";
import {
  type AcceptRule,
  acceptRuleIndexOf,
  acceptRulesOf,
  type FirewallChain,
  type FirewallRule,
  firewallHooks,
  planChainRepair,
  type PodTraffic,
} from "./plan.ts";

export class Iptables implements Firewall {
  readonly name: string;
  readonly #variant: "nft" | "legacy";

  constructor(variant: "nft" | "legacy") {
    this.name = `iptables-${variant}`;
    this.#variant = variant;
  }

  /** Returns undefined if the command is not installed. */
  programFor(family: IpFamily): string | undefined {
    return findHostProgram(`${selectByFamily(family, "iptables", "ip6tables")}-${this.#variant}`);
  }

  admit(traffic: PodTraffic): Promise<boolean> {
    return this.#repair(traffic, true);
  }

  async withdraw(traffic: PodTraffic): Promise<void> {
    await this.#repair(traffic, false);
  }

  async findBlocking(family: IpFamily): Promise<readonly BlockingFirewall[]> {
    const chains = await readChains(this.programFor(family)!);
    const find = (name: string): FirewallChain => chains.get(name) ?? { policy: "accept", rules: [] };
    if (acceptRuleIndexOf(find("INPUT"), find) === undefined) return [];
    const isUfw = chains.keys().some((name) => /^ufw6?-user-input$/.test(name));
    return [isUfw ? { type: "ufw" } : { type: "iptables", variant: this.#variant }];
  }

  async mirrorInput(published: PublishedPorts): Promise<readonly PortRange[] | undefined> {
    const program = this.programFor(published.clusterCidr.family)!;
    const chains = await readChains(program);
    const find = (name: string): FirewallChain => chains.get(name) ?? { policy: "accept", rules: [] };
    const { commands, fingerprint, named } = mirrorIptables(chains, published);
    // Listing a legacy table would load it.
    const isAbsent = this.#variant === "legacy" && !hasLegacyTable(published.clusterCidr.family, "mangle");
    const mangle = isAbsent ? parseChains("") : await readChains(program, "mangle");
    const entries =
      mangle.get("PREROUTING")?.rules.filter(({ comment }) => comment.startsWith(`${mirrorPrefix} `)) ?? [];
    const own = [...mangle.keys()].filter((name) => name.startsWith(mirrorPrefix));
    const isRight = commands.length === 0 ? own.length === 0 : entries.some(({ comment }) => comment === fingerprint);
    const unused = own.filter((name) => !commands.includes(`:${name} - [0:0]`));
    // Declaring a chain flushes it.
    const lines = [
      ...unused.map((name) => `:${name} - [0:0]`),
      ...commands,
      ...entries.map(({ text }) => `-D ${text}`),
      ...unused.map((name) => `-X ${name}`),
    ];
    if (!isRight) await restore(program, "mangle", lines);
    return acceptRuleIndexOf(find("INPUT"), find) === undefined ? undefined : named;
  }

  async #repair(traffic: PodTraffic, isWanted: boolean): Promise<boolean> {
    const program = this.programFor(traffic.podCidr.family);
    if (program === undefined)
      throw new Error(`${this.name} rules are active, but the ${this.name} command is not installed`);
    const commands = planIptablesCommands(await readChains(program), traffic, isWanted);
    if (commands.length === 0) return false;
    await restore(program, "filter", commands);
    return true;
  }
}

interface ListedChain extends FirewallChain {
  /** `text` is the line from `iptables -S`, without `-A`. */
  readonly rules: (FirewallRule & { readonly text: string })[];
}

const commentPattern = / -m comment --comment (?:"((?:[^"\\]|\\.)*)"|(\S+))/;

/**
 * Conditions that are ignored when looking for a firewall's final reject rule. Some firewalls end with one reject for
 * TCP and one for UDP, CSF exempts `lo`, and others reject only new connections.
 */
const trueForPods =
  / -p (?:tcp|udp)(?= )| ! -[io] lo(?= )| -m (?:state --state|conntrack --ctstate) (?:INVALID,)?NEW(?= )/g;

/** Parses the output of `iptables -S`. */
export function parseChains(listing: string): ReadonlyMap<string, ListedChain> {
  const chains = new Map<string, ListedChain>();
  for (const line of listing.split("\n")) {
    const [verb, name = "", policy] = line.split(" ");
    if (verb === "-P" || verb === "-N") chains.set(name, { policy: policy === "DROP" ? "drop" : "accept", rules: [] });
    if (verb !== "-A") continue;
    const [, quoted, bare] = commentPattern.exec(line) ?? [];
    const [, target] = /^-A \S+ -[jg] (\S+)/.exec(line.replace(commentPattern, "").replace(trueForPods, "")) ?? [];
    const isRefusal = target === "DROP" || target === "REJECT";
    const always = isRefusal ? "refuse" : chains.has(target ?? "") ? { jump: target! } : undefined;
    chains.get(name)?.rules.push({ text: line.slice("-A ".length), comment: quoted ?? bare ?? "", always });
  }
  return chains;
}

/** Returns the input for `iptables-restore --noflush`, which applies all changes atomically. */
export function planIptablesCommands(
  chains: ReadonlyMap<string, ListedChain>,
  traffic: PodTraffic,
  isWanted: boolean,
): readonly string[] {
  const { devicePrefix } = traffic;
  const find = (name: string): ListedChain => chains.get(name) ?? { policy: "accept", rules: [] };
  const deletions = (name: string, stale: readonly number[]) => stale.map((at) => `-D ${find(name).rules[at]!.text}`);
  const all = acceptRulesOf(traffic);
  return firewallHooks.flatMap((hook) => {
    const name = hook.toUpperCase();
    const own = `${devicePrefix}-${hook}`;
    const admissions = all[hook];
    const comment = isWanted ? jumpRuleCommentOf(traffic, admissions) : undefined;
    const isTargetIntact = chains.get(own)?.rules.length === admissions.length;
    const repair = planChainRepair(find(name), { devicePrefix, comment, isTargetIntact, find });
    const removal = chains.has(own) ? [`-F ${own}`, `-X ${own}`] : [];
    if (repair === undefined) return find(name).rules.some((rule) => rule.comment === comment) ? [] : removal;
    if (repair.insertAt === undefined) return [...deletions(name, repair.stale), ...removal];
    return [
      ...deletions(name, repair.stale),
      chains.has(own) ? `-F ${own}` : `-N ${own}`,
      ...admissions.map((admission) => `-A ${own} ${argumentsOf(admission).join(" ")} -j ACCEPT`),
      `-I ${name} ${repair.insertAt + 1} -m comment --comment "${comment}" -j ${own}`,
    ];
  });
}

const readChains = async (program: string, table = "filter") =>
  parseChains((await runProgram([program, "-w", "5", "-t", table, "-S"])).stdout);

const restore = (program: string, table: string, lines: readonly string[]): Promise<unknown> =>
  runProgram([`${program}-restore`, "--noflush", "-w", "5"], {
    input: [`*${table}`, ...lines, "COMMIT", ""].join("\n"),
  });

/** Reads procfs, because running iptables would load the table as a side effect. */
export function hasLegacyTable(family: IpFamily, table: string): boolean {
  const path = `/proc/thread-self/net/${selectByFamily(family, "ip_tables_names", "ip6_tables_names")}`;
  return existsSync(path) && readFileSync(path, "utf8").split("\n").includes(table);
}

const connectionStates = { established: "RELATED,ESTABLISHED", translated: "DNAT" } as const;

const argumentsOf = ({ devicePrefix, source, destination, connection, port }: AcceptRule): readonly string[] =>
  [
    devicePrefix && `-i ${devicePrefix}+`,
    source && `-s ${formatCidr(source)}`,
    destination && `-d ${formatCidr(destination)}`,
    connection && `-m conntrack --ctstate ${connectionStates[connection]}`,
    port && `-p ${port.protocol} --dport ${port.number}`,
  ].flatMap((word) => word || []);
