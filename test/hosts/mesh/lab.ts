/** Nodes with only a pod network and one pod. They are light enough to run in an emulated VM. */
import { expect } from "bun:test";
import { join } from "node:path";
import type { SegmentMachine } from "#lab/chaos/segment.ts";
import { addressAt, cidrOf, equalJson, ipFamilyOf } from "#lib/base/index.ts";
import { PacketSocket } from "#lib/linux/io.ts";
import { RouteSocket, writeSysctl } from "#lib/netlink/index.ts";
import type { MeshMember } from "#node/network/paths/member.ts";
import { mustRun } from "#scripts/run.ts";
import { type ConnectOptions, TestNamespace, UdpSocket } from "../../netns/netns.ts";
import { eventually } from "../../support/eventually.ts";
import { testDirectory } from "../../support/test-directory.ts";
import type { Site } from "../internet.ts";
import type { NodeReport, NodeSetup } from "./node-process.ts";

export const meshTestTimeoutMs = 600_000;
const waitMs = 90_000;

interface NodeOptions extends Partial<Pick<NodeSetup, "mode" | "wireguard">> {
  readonly isServer?: boolean;
  readonly site?: Site;
}

export const sh = (machine: SegmentMachine, script: string) => mustRun(machine.inside(["sh", "-ec", script]));

export class MeshLab implements AsyncDisposable {
  readonly #nodes: LabNode[] = [];

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.#nodes) await node[Symbol.asyncDispose]();
  }

  add(machine: SegmentMachine, options: NodeOptions = {}): LabNode {
    const node = new LabNode(machine, this.#nodes.length + 1, options, () => this.#tell());
    this.#nodes.push(node);
    return node;
  }

  #tell(): void {
    const members = this.#nodes.map(({ member }) => member);
    // As in a cluster, a new node publishes its record before its address.
    for (const node of this.#nodes)
      node.tell(node.member.record ? members.filter(({ record }) => record) : [node.member]);
  }
}

export class LabNode implements AsyncDisposable {
  readonly machine: SegmentMachine;
  readonly pod = new TestNamespace();
  /** The pod has an address of each IP family. */
  readonly podAddresses: readonly [string, string];
  readonly directory = testDirectory();
  member: MeshMember;
  /** Every path report that the node has sent. */
  readonly history: NodeReport["paths"][] = [];
  readonly #setup: NodeSetup;
  readonly #onRecord: () => void;
  #child: Bun.Subprocess | undefined;

  constructor(machine: SegmentMachine, number: number, options: NodeOptions, onRecord: () => void) {
    const { isServer = false, site, mode = "auto", wireguard = "wireguard-go" } = options;
    const { name, address, addresses } = machine;
    const podCidrs = [`10.42.${number}.0/24`, `fd00:42:0:${number}::/64`];
    const publicAddresses = site ? [site.router.address] : [];
    this.machine = machine;
    this.podAddresses = podCidrs.map((each) => addressAt(cidrOf(each), 2)) as [string, string];
    this.member = {
      name,
      isServer,
      isRemote: false,
      isReady: true,
      podCidrs,
      addresses,
      publicAddresses,
      serverAddresses: {},
      sites: [publicAddresses.join()],
    };
    const ranges = { podCidr: podCidrs.join(), clusterCidr: "10.42.0.0/16,fd00:42::/56" };
    this.#setup = {
      ...ranges,
      directory: this.directory,
      nodeName: name,
      address,
      mode,
      wireguard,
      netnsPath: this.pod.path,
    };
    this.#onRecord = onRecord;
    // Red Hat uses this setting, which drops packets on asymmetric routes.
    machine.run(() => writeSysctl("net/ipv4/conf/all/rp_filter", "1"));
    this.start();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    // wireguard-go exits when its device is deleted.
    using route = this.machine.run(() => new RouteSocket());
    for (const { name, index } of route.links()) if (name.endsWith("-wg")) route.deleteLink(index);
    this.pod[Symbol.dispose]();
  }

  start(change: Partial<NodeSetup> = {}): void {
    const command = [
      process.execPath,
      join(import.meta.dir, "node-process.ts"),
      JSON.stringify({ ...this.#setup, ...change }),
    ];
    this.history.length = 0;
    this.#child = Bun.spawn([...this.machine.inside(command)], {
      serialization: "json",
      ipc: (report: NodeReport | "ready") => {
        if (report === "ready") return this.#onRecord();
        if (!equalJson(report.paths, this.history.at(-1))) this.history.push(report.paths);
        if (equalJson(report.record, this.member.record)) return;
        this.member = { ...this.member, record: report.record };
        this.#onRecord();
      },
    });
  }

  replaceKeys(): void {
    this.#child!.send("replaceKeys");
  }

  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    child?.kill("SIGKILL");
    await child?.exited;
  }

  tell(members: readonly MeshMember[]): void {
    this.#child?.send(members);
  }

  async hasPaths(paths: NodeReport["paths"]): Promise<void> {
    await eventually(
      `the paths of ${this.member.name}`,
      async () => expect(this.history.at(-1)).toMatchObject(paths) ?? true,
      waitMs,
      200,
    );
  }

  /** Sends many full-size packets with `text` to another node's pod, which must see the sending pod's address. */
  send(other: LabNode, text = "hello", options: ConnectOptions = {}): void {
    const stream = text.repeat(10_000 / text.length);
    for (const [index, address] of other.podAddresses.entries()) {
      using listener = other.pod.listen(address);
      using connection = this.pod.connect(address, listener.port, options);
      using accepted = listener.accept();
      connection.write(stream);
      let received = "";
      while (received.length < stream.length) received += accepted.read();
      expect(accepted.peer).toBe(this.podAddresses[index]!);
    }
  }

  async reaches(...others: readonly LabNode[]): Promise<void> {
    for (const other of others) {
      const what = `the pods of ${this.member.name} and ${other.member.name} reach each other`;
      await eventually(what, async () => this.send(other) ?? other.send(this) ?? true, waitMs, 200);
    }
  }

  /** The machine sends from a forged address, and then its pod sends. Returns true if the forged packet arrives. */
  canForge(source: string, target: LabNode): boolean {
    const address = target.podAddresses.find((each) => ipFamilyOf(each) === ipFamilyOf(source))!;
    using server = target.pod.udp(address);
    sendSpoofedPacket(this.machine, source, { address, port: server.port });
    using honest = this.pod.udp(this.podAddresses[target.podAddresses.indexOf(address)]);
    honest.send("honest", { address, port: server.port });
    return server.receive().text === "forged";
  }
}

export function sendSpoofedPacket(
  machine: SegmentMachine,
  source: string,
  to: { readonly address: string; readonly port: number },
): void {
  machine.run(() => {
    using route = new RouteSocket();
    const borrowed = { interfaceIndex: route.link("lo")!.index, address: source };
    const isNew = route.addAddress(borrowed);
    using socket = new UdpSocket(source, 0);
    socket.send("forged", to);
    if (isNew) route.deleteAddress(borrowed);
  });
}

/** Returns all packets that cross a machine's interface during `body`, as one string. */
export function capturePackets(machine: SegmentMachine, body: () => void): string {
  const allProtocols = 3;
  using route = machine.run(() => new RouteSocket());
  using socket = machine.run(() => new PacketSocket(allProtocols, route.link("eth0")!.index));
  body();
  let text = "";
  for (let packet; (packet = socket.receive());) text += Buffer.from(packet).toString("latin1");
  return text;
}
