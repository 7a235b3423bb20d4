/**
 * Configures firewalld through `firewall-cmd`. The pod CIDR is added to the `trusted` zone, which forwards everything,
 * and rich rules block all node ports except kubun's. Only the runtime configuration is changed, because a permanent
 * zone would need a reload, which discards the administrator's runtime changes.
 */
import type { BlockingFirewall } from "#lib/firewall/index.ts";
import { formatCidr } from "#lib/base/index.ts";
import { runProgram } from "#lib/base/io.ts";
import { NftSocket } from "#lib/netlink/index.ts";
import { findHostProgram } from "#lib/linux/io.ts";
import { type Firewall, selectByFamily } from "./firewall.ts";
import type { PortRange, PublishedPorts } from "./input-mirror.ts";
import { NftTable } from "./nftables.ts";
import type { PodTraffic } from "./plan.ts";

export const firewalldTable = "firewalld";

export class Firewalld implements Firewall {
  readonly name = "firewalld";
  /**
   * Fingerprint of the rules and ports at the last `admit`. Each firewall-cmd call starts Python, so firewall-cmd runs
   * only after the fingerprint has changed.
   */
  #admittedIn: string | undefined;

  async admit(traffic: PodTraffic): Promise<boolean> {
    const fingerprint = () => `${fingerprintOfRules()} ${traffic.gatewayPorts?.join() ?? ""}`;
    if (this.#admittedIn === fingerprint()) return false;
    const source = formatCidr(traffic.clusterCidr);
    const isMissing = !(await hasSource(source, [])) && !(await hasSource(source, ["--permanent"]));
    const present = await listOwnRules(source);
    // If the CIDR is in the zone without kubun's rules, the administrator added the CIDR, so change nothing. Otherwise
    // sync the rules with the configured ports.
    const wanted = isMissing || present.length > 0 ? richRulesOf(traffic) : [];
    await changeRules(
      "add",
      wanted.filter((rule) => !present.includes(rule)),
    );
    await changeRules(
      "remove",
      present.filter((rule) => !wanted.includes(rule)),
    );
    if (isMissing) await inTrustedZone([`--add-source=${source}`]);
    this.#admittedIn = fingerprint();
    return isMissing;
  }

  async withdraw(traffic: PodTraffic): Promise<void> {
    const source = formatCidr(traffic.clusterCidr);
    const own = await listOwnRules(source);
    if (own.length === 0) return;
    await inTrustedZone([`--remove-source=${source}`]);
    await changeRules("remove", own);
  }

  mirrorInput(published: PublishedPorts): Promise<readonly PortRange[] | undefined> {
    return new NftTable("inet", firewalldTable).mirrorInput(published, { deniesByDefault: true });
  }

  async findBlocking(): Promise<readonly BlockingFirewall[]> {
    return [{ type: "firewalld" }];
  }
}

const listOwnRules = async (source: string): Promise<readonly string[]> =>
  (await inTrustedZone(["--list-rich-rules"]))
    .split("\n")
    .map((rule) => rule.trim())
    .filter((rule) => /priority="3100[01]"/.test(rule) && rule.includes(`source address="${source}"`));

async function changeRules(verb: "add" | "remove", rules: readonly string[]): Promise<void> {
  if (rules.length > 0) await inTrustedZone(rules.map((rule) => `--${verb}-rich-rule=${rule}`));
}

/** Uses high priority numbers, so that the administrator's rules come first. */
function richRulesOf({ clusterCidr, podCidr, ports, gatewayPorts = [] }: PodTraffic): readonly string[] {
  const from = `family="${selectByFamily(clusterCidr.family, "ipv4", "ipv6")}" source address="${formatCidr(clusterCidr)}"`;
  const toNode = `destination address="${formatCidr(podCidr)}"`;
  return [
    ...ports.map(
      ({ protocol, number }) => `rule priority="31000" ${from} port port="${number}" protocol="${protocol}" accept`,
    ),
    ...gatewayPorts.map(
      (number) => `rule priority="31000" ${from} ${toNode} port port="${number}" protocol="tcp" accept`,
    ),
    `rule priority="31001" ${from} reject`,
  ];
}

const hasSource = async (source: string, flags: readonly string[]): Promise<boolean> =>
  (await inTrustedZone([...flags, `--query-source=${source}`], [0, 1])).trim() === "yes";

function inTrustedZone(args: readonly string[], codes = [0]): Promise<string> {
  const program = findHostProgram("firewall-cmd");
  if (program === undefined) throw new Error("its rules are active, but firewall-cmd is not installed");
  return runProgram([program, "--zone=trusted", ...args], { exitCodes: codes }).then(({ stdout }) => stdout);
}

/** Changes with every rule change, because the kernel never reuses a handle within a table. */
function fingerprintOfRules(): string {
  using socket = new NftSocket("inet");
  const handles = socket.rules(firewalldTable).map(({ handle }) => handle);
  return `${socket.table(firewalldTable)?.handle} ${handles.join()}`;
}
