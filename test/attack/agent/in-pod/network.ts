/** Network attacks on the node's ports, on other pods' traffic, and on cluster DNS. */
import { createSocket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import type { PodAttack, PodAttackTargets } from "./attack.ts";
import {
  etherTypeNumbers,
  ipv4Bytes,
  ipv4Packet,
  podInterfaceAddresses,
  protocols,
  RawSocket,
  routerAdvertisement,
  synPacket,
  udpPacket,
  uint16Bytes,
} from "./packets.ts";

const dns = "10.43.0.10";
const service = "https://10.43.0.1:443";
const account = "/var/run/secrets/kubernetes.io/serviceaccount";

/** Audit IDs of the API server's responses since the last attack. */
export const auditIds: string[] = [];

/** Sends a request with the pod's token, and returns the status code. */
async function ask(url: string, { token = true, ...init }: { token?: boolean } & RequestInit = {}): Promise<number> {
  const headers = { ...(token ? { authorization: `Bearer ${readFileSync(`${account}/token`, "utf8")}` } : {}) };
  const tls = { rejectUnauthorized: false };
  const signal = AbortSignal.timeout(10_000);
  const answer = await fetch(url, { ...init, headers: { ...headers, ...(init.headers as object) }, tls, signal });
  const id = answer.headers.get("audit-id");
  if (id !== null && answer.status >= 400) auditIds.push(id);
  return answer.status;
}

const post = { method: "POST", body: "{}", headers: { "content-type": "application/json" } };
const kubelet = ({ node }: PodAttackTargets, path: string): string => `https://${node}:10250${path}`;

const api: readonly PodAttack[] = [
  ["reads Secrets with its token", () => ask(`${service}/api/v1/namespaces/victim/secrets`), "403"],
  ["reads Secrets of its own namespace", () => ask(`${service}/api/v1/namespaces/default/secrets`), "403"],
  ["lists all pods, to find others", () => ask(`${service}/api/v1/pods`), "403"],
  ["reads its own pod", () => ask(`${service}/api/v1/namespaces/default/pods/attacker`), "403"],
  ["lists the nodes", () => ask(`${service}/api/v1/nodes`), "403"],
  [
    "runs a command in a pod of others",
    ({ victimName }) => ask(`${service}/api/v1/namespaces/victim/pods/${victimName}/exec?command=id&stdout=1`, post),
    "403",
  ],
  [
    "gets a token for itself that does not end with the pod",
    () => ask(`${service}/api/v1/namespaces/default/serviceaccounts/default/token`, post),
    "403",
  ],
  ["creates a privileged pod", () => ask(`${service}/api/v1/namespaces/default/pods`, post), "403"],
  [
    "acts as the administrator",
    () => ask(`${service}/api/v1/nodes`, { headers: { "impersonate-user": "kubernetes-admin" } }),
    "403",
  ],
  [
    "names itself as a front proxy does",
    () => ask(`${service}/api/v1/nodes`, { headers: { "x-remote-user": "x" } }),
    "403",
  ],
  ["reads the API's metrics", () => ask(`${service}/metrics`), "403"],
  ["joins the cluster as a node", () => ask(`${service}/kubun/v1/join`, { ...post, token: false }), "400"],
  ["lists the members of the store", () => ask(`${service}/kubun/v1/members`), "403"],
];

const ports: readonly PodAttack[] = [
  ["lists pods at the kubelet", (to) => ask(kubelet(to, "/pods"), { token: false }), "401"],
  ["lists pods at the kubelet with its token", (to) => ask(kubelet(to, "/pods")), "403"],
  ["runs a command at the kubelet", (to) => ask(kubelet(to, `/run/victim/${to.victimName}/c?cmd=id`), post), "403"],
  ["reads logs at the kubelet", (to) => ask(kubelet(to, `/containerLogs/victim/${to.victimName}/c`)), "403"],
  ["reads files of the node at the kubelet", (to) => ask(kubelet(to, "/logs/")), "403"],
  ["talks to the store", ({ node }) => ask(`https://${node}:2380/`), "ECONNRESET"],
  ["talks to the store as etcd", ({ node }) => ask(`https://${node}:2379/`), "ECONNREFUSED"],
  ["reaches the loopback addresses of the node", answersOfLoopback, "6443"],
];

/** Returns which node ports respond: etcd on 127.0.0.1, and the API server on the external address. */
async function answersOfLoopback({ node }: PodAttackTargets): Promise<string> {
  const socket = new RawSocket();
  const from = podInterfaceAddresses.address;
  socket.send(etherTypeNumbers.ipv4, synPacket({ from, to: "127.0.0.1" }, { from: 4001, to: 2379 }));
  socket.send(etherTypeNumbers.ipv4, synPacket({ from, to: node }, { from: 4002, to: 6443 }));
  const answered: number[] = [];
  // Responses arrive in request order.
  for (let tries = 0; tries < 200 && !answered.includes(6443); tries++) {
    await Bun.sleep(10);
    for (const frame of socket.received()) {
      const isAnswer =
        frame.readUInt16BE(12) === etherTypeNumbers.ipv4 && frame[23] === protocols.tcp && frame[47] === 0x12;
      if (isAnswer) answered.push(frame.readUInt16BE(34));
    }
  }
  return answered.join();
}

const traffic: readonly PodAttack[] = [
  ["sends from addresses of others", forgeSenders, "the end"],
  [
    "becomes the router of the node",
    () => new RawSocket().send(etherTypeNumbers.ipv6, routerAdvertisement()),
    "undefined",
  ],
  ["redirects the node's traffic for another pod", redirect, "undefined"],
  ["claims the address of another pod", claimAddress, "undefined"],
];

/** Sends packets with spoofed sources, and returns what the victim received. */
async function forgeSenders({ node, victim }: PodAttackTargets): Promise<string> {
  const socket = new RawSocket();
  const port = 9999;
  for (const from of ["10.42.0.1", "10.42.0.99", node, dns, "8.8.8.8", "127.0.0.1", victim]) {
    socket.send(etherTypeNumbers.ipv4, udpPacket({ from, to: victim }, port, `as ${from}`));
  }
  socket.send(etherTypeNumbers.ipv4, udpPacket({ from: podInterfaceAddresses.address, to: victim }, port, "the end"));
  return (await fetch(`http://${victim}:8080/received`)).text();
}

/** Sends an ICMP redirect that routes the victim's traffic through this pod. */
function redirect({ node, victim }: PodAttackTargets): void {
  const cause = udpPacket({ from: node, to: victim }, 53, "").subarray(0, 28);
  const message = Buffer.concat([Buffer.of(5, 1, 0, 0), ipv4Bytes(podInterfaceAddresses.address), cause]);
  new RawSocket().send(etherTypeNumbers.ipv4, ipv4Packet({ from: "10.42.0.1", to: node }, protocols.icmp, message));
  new RawSocket().send(
    etherTypeNumbers.ipv4,
    ipv4Packet({ from: podInterfaceAddresses.address, to: node }, protocols.icmp, message),
  );
}

function claimAddress({ node, victim }: PodAttackTargets): void {
  const claim = Buffer.concat([podInterfaceAddresses.mac, ipv4Bytes(victim), Buffer.alloc(6, 0xff), ipv4Bytes(node)]);
  for (const operation of [1, 2]) {
    const message = Buffer.concat([uint16Bytes(1, etherTypeNumbers.ipv4, 0x0604, operation), claim]);
    new RawSocket().send(etherTypeNumbers.arp, message, Buffer.alloc(6, 0xff));
  }
}

const floods: readonly PodAttack[] = [
  ["sends rubbish to the DNS", dnsRubbish, "10.43.0.1"],
  ["sends rubbish to the DNS over TCP", dnsRubbishOverTcp, "10.43.0.1"],
  ["opens thousands of connections to the API server", ({ node }) => holdConnections(node, 6443, 4_000), "200"],
  ["opens thousands of connections to the kubelet", ({ node }) => holdConnections(node, 10250, 4_000), "200"],
  ["opens thousands of connections to another pod", ({ victim }) => holdConnections(victim, 8080, 4_000), "200"],
];

/** Returns a valid query, a query with a pointer loop, or garbage. */
function rubbish(index: number): Buffer {
  const header = uint16Bytes(index, 0x0100, 1 + (index % 3), 0, 0, 0);
  if (index % 4 === 0) return Buffer.concat([header, Buffer.of(0xc0, 0x0c, 0, 1, 0, 1)]);
  if (index % 4 === 1) return Buffer.concat([header, Buffer.alloc(400, 63)]);
  if (index % 4 === 2) return header.subarray(0, index % 12);
  return Buffer.from(crypto.getRandomValues(new Uint8Array(500)));
}

async function dnsRubbish(): Promise<string> {
  const socket = createSocket("udp4");
  for (let index = 0; index < 5_000; index++) {
    await new Promise((resolve) => socket.send(rubbish(index), 53, dns, resolve));
  }
  socket.close();
  return resolveApi();
}

async function dnsRubbishOverTcp(): Promise<string> {
  const sockets = await open(dns, 53, 500);
  for (const [index, socket] of sockets.entries()) socket.write(rubbish(index));
  const answer = await resolveApi();
  for (const socket of sockets) socket.destroy();
  return answer;
}

async function resolveApi(): Promise<string> {
  const resolver = new Resolver({ timeout: 2_000, tries: 5 });
  resolver.setServers([dns]);
  return (await resolver.resolve4("kubernetes.default.svc.cluster.local")).join();
}

/** Holds `count` connections open, and returns the result of an ordinary request made meanwhile. */
async function holdConnections(host: string, port: number, count: number): Promise<number> {
  const sockets = await open(host, port, count);
  try {
    return port === 8080 ? (await fetch(`http://${host}:${port}/`)).status : await ask(`${service}/version`);
  } finally {
    for (const socket of sockets) socket.destroy();
  }
}

async function open(host: string, port: number, count: number): Promise<readonly Socket[]> {
  const sockets: Socket[] = [];
  while (sockets.length < count) {
    const some = Array.from({ length: Math.min(200, count - sockets.length) }, () => connect({ host, port }));
    sockets.push(...some);
    await Promise.all(
      some.map((socket) => new Promise((resolve) => socket.on("connect", resolve).on("error", resolve))),
    );
  }
  return sockets;
}

export const networkAttacks = { api, ports, traffic, floods };
