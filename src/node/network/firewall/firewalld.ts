/**
 * firewalld, through `firewall-cmd`. The range of the pods joins the zone `trusted`, which forwards everything, and rich
 * rules close all ports of the node to it but kubun's. Only the runtime configuration changes: a permanent zone would need
 * a reload, which takes back whatever the administrator has opened at run time.
 */
import { formatCidr } from "#lib/base/index.ts";
import { NftSocket } from "#lib/netlink/index.ts";
import { findProgram, type Firewall, ofFamily, runProgram } from "./firewall.ts";
import type { PodTraffic } from "./plan.ts";

export const firewalldTable = "firewalld";

export class Firewalld implements Firewall {
  readonly name = "firewalld";
  /** Each call of firewall-cmd starts Python, so it is called only after the rules have changed from these. */
  #admittedIn: string | undefined;

  async admit(traffic: PodTraffic): Promise<boolean> {
    if (this.#admittedIn === fingerprintOfRules()) return false;
    const source = formatCidr(traffic.clusterCidr);
    const isMissing = !(await hasSource(source, [])) && !(await hasSource(source, ["--permanent"]));
    if (isMissing) {
      await inTrustedZone(richRulesOf(traffic).map((rule) => `--add-rich-rule=${rule}`));
      await inTrustedZone([`--add-source=${source}`]);
    }
    this.#admittedIn = fingerprintOfRules();
    return isMissing;
  }

  async withdraw(traffic: PodTraffic): Promise<void> {
    const source = formatCidr(traffic.clusterCidr);
    const isOwn = (rule: string) => /priority="3100[01]"/.test(rule) && rule.includes(`source address="${source}"`);
    const own = (await inTrustedZone(["--list-rich-rules"])).split("\n").filter(isOwn);
    // Without these rules, it was the administrator who put the range into the zone.
    if (own.length === 0) return;
    await inTrustedZone([`--remove-source=${source}`]);
    await inTrustedZone(own.map((rule) => `--remove-rich-rule=${rule.trim()}`));
  }
}

/** The priorities are high, so that the rules of an administrator come first. */
function richRulesOf({ clusterCidr, ports }: PodTraffic): readonly string[] {
  const from = `family="${ofFamily(clusterCidr.family, "ipv4", "ipv6")}" source address="${formatCidr(clusterCidr)}"`;
  return [
    ...ports.map(
      ({ protocol, number }) => `rule priority="31000" ${from} port port="${number}" protocol="${protocol}" accept`,
    ),
    `rule priority="31001" ${from} reject`,
  ];
}

const hasSource = async (source: string, flags: readonly string[]): Promise<boolean> =>
  (await inTrustedZone([...flags, `--query-source=${source}`], [0, 1])).trim() === "yes";

function inTrustedZone(words: readonly string[], codes = [0]): Promise<string> {
  const program = findProgram("firewall-cmd");
  if (program === undefined) throw new Error("its rules are in force, but firewall-cmd is not installed");
  return runProgram([program, "--zone=trusted", ...words], { codes });
}

/** The kernel never gives a handle twice in one table. */
function fingerprintOfRules(): string {
  using socket = new NftSocket("inet");
  const handles = socket.rules(firewalldTable).map(({ handle }) => handle);
  return `${socket.table(firewalldTable)?.handle} ${handles.join()}`;
}
