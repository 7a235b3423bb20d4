import { expect, test } from "bun:test";
import { cidrOf } from "#lib/base/index.ts";
import { parseChains, planIptablesCommands } from "./iptables.ts";
import type { PodTraffic } from "./plan.ts";

const traffic: PodTraffic = {
  devicePrefix: "kub1",
  podCidr: cidrOf("10.42.0.0/24"),
  clusterCidr: cidrOf("10.42.0.0/16"),
  ports: [{ protocol: "tcp", number: 6443 }],
  peers: [],
};

const plan = (listing: readonly string[], isWanted = true) =>
  planIptablesCommands(parseChains(listing.join("\n")), traffic, isWanted);

test.each([
  ["lets everything pass", ["-P INPUT ACCEPT", "-A INPUT -s 10.0.0.1/32 -j DROP"], undefined],
  ["drops by its policy", ["-P INPUT DROP", "-A INPUT -i lo -j ACCEPT"], 2],
  ["ends with a rejection", ["-P INPUT ACCEPT", "-A INPUT -s 10.42.0.0/16 -j DROP", "-A INPUT -j REJECT"], 2],
  ["rejects each protocol", ["-P INPUT ACCEPT", '-A INPUT -p udp -m comment --comment "a -j b" -j REJECT'], 1],
  ["rejects in another chain", ["-P INPUT ACCEPT", "-N end", "-A INPUT -j end", "-A end -j DROP"], 1],
  ["is CSF", ["-P INPUT DROP", "-N end", "-A INPUT -i lo -j ACCEPT", "-A INPUT ! -i lo -j end", "-A end -j DROP"], 2],
  ["refuses new connections", ["-P INPUT ACCEPT", "-A INPUT -m conntrack --ctstate NEW -j REJECT"], 1],
  [
    "is ufw",
    [
      "-P INPUT DROP",
      "-N ufw-before-input",
      "-N ufw-after-input",
      "-N ufw-not-local",
      "-A ufw-before-input -j ufw-not-local",
      "-A ufw-not-local -m addrtype --dst-type LOCAL -j RETURN",
      "-A ufw-not-local -j DROP",
      "-A INPUT -j ufw-before-input",
      "-A INPUT -j ufw-after-input",
    ],
    2,
  ],
])("the jump rule is inserted as late as possible in a firewall that %s", (_, listing, position) => {
  const positions = plan(listing).flatMap((line) => /^-I INPUT (\d+)/.exec(line)?.[1] ?? []);
  expect(positions.map(Number)).toEqual(position === undefined ? [] : [position]);
});

test("correct rules are kept, flushed ones are restored, and all can be removed", () => {
  const admitted = ["-P INPUT DROP", ...plan(["-P INPUT DROP"]).map((line) => line.replace("-I INPUT 1", "-A INPUT"))];
  const jump = admitted.at(-1)!.slice("-A ".length);
  expect(plan(admitted)).toEqual([]);
  expect(plan(admitted.filter((line) => !line.startsWith("-A kub1")))).toContain(
    "-A kub1-input -i kub1+ -p tcp --dport 6443 -j ACCEPT",
  );
  expect(plan(admitted, false)).toEqual([`-D ${jump}`, "-F kub1-input", "-X kub1-input"]);
});

test("metrics ports are open only to traffic within the pod network", () => {
  expect(planIptablesCommands(parseChains("-P INPUT DROP"), { ...traffic, gatewayPorts: [9153] }, true)).toContain(
    "-A kub1-input -s 10.42.0.0/16 -d 10.42.0.0/24 -p tcp --dport 9153 -j ACCEPT",
  );
});
