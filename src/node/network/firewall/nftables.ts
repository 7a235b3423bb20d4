/**
 * An nf_tables table written by the administrator. An accept in one table cannot override a drop in another, so kubun
 * adds its chain to that table.
 */
import * as v from "valibot";
import { type BlockingFirewall, blockingFirewallSchema } from "#lib/firewall/index.ts";
import type { IpFamily } from "#lib/base/index.ts";
import { runProgram } from "#lib/base/io.ts";
import { findHostProgram } from "#lib/linux/io.ts";
import {
  type Expression,
  hookNumbers,
  nft,
  NftBatch,
  type NftChain,
  type NftRule,
  NftSocket,
  type TableFamily,
} from "#lib/netlink/index.ts";
import { jumpRuleCommentOf, type Firewall, selectByFamily } from "./firewall.ts";
import { mirrorNftables, mirrorPrefix, type NftObject, type PortRange, type PublishedPorts } from "./input-mirror.ts";
import {
  type AcceptRule,
  acceptRuleIndexOf,
  acceptRulesOf,
  firewallHooks,
  ruleCommentPrefix,
  planChainRepair,
  type PodTraffic,
} from "./plan.ts";

const familyKeywords = { IPv4: "ip", IPv6: "ip6", inet: "inet" } as const;

export const mirrorTableOf = (family: IpFamily, table: string): string =>
  `${mirrorPrefix}${selectByFamily(family, 4, 6)}-${table}`;

export class NftTable implements Firewall {
  readonly name: string;
  readonly #family: TableFamily;
  readonly #table: string;

  constructor(family: TableFamily, table: string) {
    this.name = `the table ${familyKeywords[family]} ${table} of nftables`;
    this.#family = family;
    this.#table = table;
  }

  async admit(traffic: PodTraffic): Promise<boolean> {
    return this.#repair(traffic, true);
  }

  async withdraw(traffic: PodTraffic): Promise<void> {
    this.#repair(traffic, false);
  }

  async findBlocking(): Promise<readonly BlockingFirewall[]> {
    const table = this.#table;
    using socket = new NftSocket(this.#family);
    const find = (name: string) => ({ policy: "accept", rules: socket.rules(table, name) }) as const;
    return socket
      .chains()
      .filter((chain) => chain.table === table && chain.hook === hookNumbers.input)
      .filter(({ name, policy }) => acceptRuleIndexOf({ ...find(name), policy }, find) !== undefined)
      .map(({ name }) => ({ type: "nftables", family: familyKeywords[this.#family], table, chain: name }) as const)
      .filter((each) => v.is(blockingFirewallSchema, each));
  }

  async mirrorInput(
    published: PublishedPorts,
    { deniesByDefault = false } = {},
  ): Promise<readonly PortRange[] | undefined> {
    const { family } = published.clusterCidr;
    const target = { family: familyKeywords[this.#family], table: mirrorTableOf(family, this.#table) };
    using socket = new NftSocket(this.#family);
    const find = (name: string) => ({ policy: "accept", rules: socket.rules(this.#table, name) }) as const;
    const bases = socket
      .chains()
      .filter(({ table, hook }) => table === this.#table && hook === hookNumbers.input)
      .map(({ name, policy }) => ({ ...find(name), policy }));
    const denies = deniesByDefault || bases.some((chain) => acceptRuleIndexOf(chain, find) !== undefined);
    const mayRefuse = bases.some(({ policy, rules }) => policy === "drop" || rules.length > 0);
    const remove = (): void => {
      if (socket.table(target.table)) socket.commit(new NftBatch(family, this.#family).deleteTable(target.table));
    };
    if (published.ports.length === 0 || !mayRefuse) remove();
    if (!denies && (published.ports.length === 0 || !mayRefuse)) return undefined;
    const program = findHostProgram("nft");
    if (program === undefined) throw new Error("the nft command is not installed");
    const { stdout } = await runProgram([
      program,
      "--json",
      "--stateless",
      "list",
      "table",
      target.family,
      this.#table,
    ]);
    const listing = (JSON.parse(stdout) as { readonly nftables: readonly NftObject[] }).nftables;
    const { commands, fingerprint, named } = mirrorNftables(listing, target, published);
    if (commands.length === 0) remove();
    else if (
      !socket.table(target.table) ||
      !socket.rules(target.table).some(({ comment }) => comment === fingerprint)
    ) {
      const table = { family: target.family, name: target.table };
      const nftables = [{ add: { table } }, { delete: { table } }, { add: { table } }, ...commands];
      await runProgram([program, "--json", "--file", "-"], { input: JSON.stringify({ nftables }) });
    }
    return denies ? named : undefined;
  }

  #repair(traffic: PodTraffic, isWanted: boolean): boolean {
    const table = this.#table;
    const { family } = traffic.podCidr;
    using socket = new NftSocket(this.#family);
    const chains = socket.chains().filter((chain) => chain.table === table);
    const rulesOf = (name: string) => socket.rules(table, name);
    const batch = new NftBatch(family, this.#family);
    // In an `inet` table, both IP families have jumps in the same chains. The rules for one family must not touch the
    // other family's jumps.
    const devicePrefix = `${traffic.devicePrefix}-${selectByFamily(family, "ip4", "ip6")}`;
    const isOfOtherFamily = ({ comment }: NftRule) =>
      comment.startsWith(`${ruleCommentPrefix(traffic.devicePrefix)}-`) &&
      !comment.startsWith(ruleCommentPrefix(devicePrefix));
    const find = (name: string) => ({ policy: "accept", rules: rulesOf(name) }) as const;
    for (const hook of firewallHooks) {
      const own = `${devicePrefix}-${hook}`;
      const admissions = acceptRulesOf(traffic)[hook];
      const comment = isWanted ? jumpRuleCommentOf({ ...traffic, devicePrefix }, admissions) : undefined;
      const hasOwn = chains.some(({ name }) => name === own);
      const isTargetIntact = hasOwn && rulesOf(own).length === admissions.length;
      const bases = chains.filter((chain) => chain.hook === hookNumbers[hook]).map(inspect);
      function inspect({ name, policy }: NftChain) {
        const rules = rulesOf(name).filter((rule) => !isOfOtherFamily(rule));
        return {
          name,
          rules,
          repair: planChainRepair({ policy, rules }, { devicePrefix, comment, isTargetIntact, find }),
        };
      }
      if (bases.some(({ repair }) => repair?.insertAt !== undefined)) {
        batch.addChain(table, own).flushChain(table, own);
        for (const admission of admissions) batch.addRule(table, own, this.#ruleOf(admission, family));
      }
      for (const { name, rules, repair: { stale = [], insertAt } = {} } of bases) {
        for (const index of stale) batch.deleteRule(table, name, rules[index]!.handle);
        if (insertAt === undefined) continue;
        const before = rules.filter((_, index) => !stale.includes(index))[insertAt]?.handle;
        batch.addRule(table, name, [nft.verdict({ type: "jump", chain: own })], { before, comment });
      }
      const isUsed = bases.some(({ rules, repair }) =>
        repair ? repair.insertAt !== undefined : rules.some((rule) => rule.comment === comment),
      );
      if (hasOwn && !isUsed) batch.deleteChain(table, own);
    }
    const isChanged = !batch.isEmpty;
    socket.commit(batch);
    return isChanged;
  }

  #ruleOf({ devicePrefix, source, destination, connection, port }: AcceptRule, family: IpFamily): Expression[] {
    const { first } = nft.registers;
    const { established, related } = nft.ctState;
    const conditions = [
      this.#family === "inet" && nft.isFamily(family, first),
      devicePrefix && [nft.loadMeta("iifname", first), nft.nameMatches(first, devicePrefix, { exact: false })],
      source && nft.inNetwork("source", "==", source),
      destination && nft.inNetwork("destination", "==", destination),
      connection === "established" && nft.connectionIs("state", established | related, first),
      connection === "translated" && nft.connectionIs("status", nft.ctStatus.dnat, first),
      port && nft.isForPort(port.protocol, port.number, first),
    ];
    return [...conditions.flatMap((each) => each || []), nft.verdict({ type: "accept" })];
  }
}
