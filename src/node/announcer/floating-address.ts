/**
 * Keeps the API's floating address on one healthy server (docs/internals/nodes.md#the-floating-api-address). The holder
 * answers ARP or NDP for the address while it reaches a quorum. The other servers probe the address, and compete for it
 * in the store when it falls silent.
 */
import type { ComponentProblem } from "#api/problems/index.ts";
import { type Cancel, errorMessage, repeat, raceTimeout, type World } from "#lib/base/index.ts";
import type { NeighborDevice } from "./announcer.ts";
import { gratuitousAnnouncement, neighborReplyTo, neighborProbeFor } from "./packets.ts";

interface Holder {
  readonly name: string;
  /** In hex. */
  readonly hardwareAddress: string;
}

export interface FloatingAddressOptions {
  readonly world: Pick<World, "clock" | "log">;
  readonly nodeName: string;
  readonly address: string;
  /** The owner keeps `holder` up to date. Both methods succeed only with a quorum. */
  readonly lease: {
    readonly holder: Holder | undefined;
    refresh(): Promise<void>;
    transfer(from: Holder | undefined, to: Holder | undefined): Promise<void>;
  };
  /** Returns undefined if this machine is not in the address's subnet. Throws if it cannot hold the address. */
  readonly openDevice: () => NeighborDevice | undefined;
  /** Starts or stops delivering the address's connections to this server. Idempotent. */
  readonly setAccepting: (isAccepting: boolean) => void;
  /** Returns whether another server is ready at its own address. Never rejects. */
  readonly isServing: (name: string) => Promise<boolean>;
}

const answerMs = 50;
const probeIntervalMs = 200;
/** Unanswered probes after which the address counts as unused. With a holder, one is enough to ask that server. */
const unansweredMax = 2;
/** Interval at which the holder confirms its role, and at which a server retries after a failure. */
const renewalMs = 1_000;
/** The holder stops answering this long after its last confirmation. That is longer than a leader election. */
const trustMs = 3_000;
/** A request that was forwarded to a dead leader hangs, so it is repeated after this time. */
const storeMsMax = 400;
/** Announcements after a takeover. They are repeated because some neighbors miss the first ones. */
const announcements = 5;
/** A shorter conflict or silence is a normal part of a takeover. */
const problemAfterMs = 4_000;

export class FloatingAddress {
  readonly #options: FloatingAddressOptions;
  readonly #timers: readonly Cancel[];
  #link: { readonly device: NeighborDevice; readonly stopListening: () => void } | undefined;
  #round: Promise<void> = Promise.resolve();
  #isStopped = false;
  #pausedUntilMs = -Infinity;
  /** Present while this server holds the address. */
  #tenure: { confirmedMs: number; announced: number } | undefined;
  #unanswered = 0;
  /** When there was last nothing to report. */
  #servedMs: number;
  #whyUnserved = "no server has taken it";
  /** Why this machine cannot hold the address. */
  #failure: string | undefined;
  #rival: { readonly hardwareAddress: string; readonly firstMs: number; readonly lastMs: number } | undefined;

  constructor(options: FloatingAddressOptions) {
    this.#options = options;
    this.#servedMs = this.#nowMs;
    const { clock } = options.world;
    this.#timers = [
      repeat(clock, probeIntervalMs, () => (this.#round = this.#step().catch(this.#fail))),
      repeat(clock, answerMs, () => this.#tenure && Promise.try(() => this.#receive()).catch(this.#fail)),
    ];
  }

  get problem(): ComponentProblem | undefined {
    const { address } = this.#options;
    const rival = this.#recentRival;
    if (rival && rival.lastMs - rival.firstMs >= problemAfterMs) {
      const mac = rival.hardwareAddress.match(/../g)!.join(":");
      return { code: "ApiAddressConflict", detail: `the host with the MAC address ${mac} answers for ${address}` };
    }
    const isUnserved = !rival && !this.#tenure && this.#nowMs - this.#servedMs > problemAfterMs;
    const cause = this.#failure ?? (isUnserved ? this.#whyUnserved : undefined);
    return cause === undefined ? undefined : { code: "ApiAddressNotAnnounced", detail: `${address}: ${cause}` };
  }

  /** Hands the address over. Without a quorum, the other servers notice the silence instead. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const cancel of this.#timers) cancel();
    await this.#briefly(this.#round);
    await this.#withdraw();
  }

  get #nowMs(): number {
    return this.#options.world.clock.monotonicMs();
  }

  get #recentRival() {
    return this.#rival && this.#nowMs - this.#rival.lastMs < trustMs ? this.#rival : undefined;
  }

  get #isHolder(): boolean {
    const { holder } = this.#options.lease;
    const own = this.#link?.device.hardwareAddress.toHex();
    return !this.#isStopped && holder?.name === this.#options.nodeName && holder.hardwareAddress === own;
  }

  get #isAnswering(): boolean {
    return this.#isHolder && this.#tenure !== undefined && this.#nowMs - this.#tenure.confirmedMs < trustMs;
  }

  async #step(): Promise<void> {
    if (this.#nowMs < this.#pausedUntilMs) return;
    const device = this.#link?.device ?? this.#open();
    this.#failure = undefined;
    if (device === undefined) return this.#watchFromAfar();
    this.#receive();
    if (!this.#isHolder) await this.#standBy(device);
    if (this.#isHolder) await this.#hold(device);
  }

  #open(): NeighborDevice | undefined {
    const device = this.#options.openDevice();
    this.#link = device && { device, stopListening: device.listenFor(this.#options.address) };
    this.#unanswered = 0;
    return device;
  }

  /** A server at another site is no fault, as long as some server holds the address. */
  async #watchFromAfar(): Promise<void> {
    await this.#withdraw();
    this.#whyUnserved = "it is not in a subnet of this server, and no other server holds it";
    if (await this.#isHolderServing()) this.#servedMs = this.#nowMs;
    this.#pausedUntilMs = this.#nowMs + renewalMs;
  }

  async #standBy(device: NeighborDevice): Promise<void> {
    const { address, lease, nodeName } = this.#options;
    const { holder } = lease;
    this.#endTenure();
    const isSilent = this.#unanswered++ >= (holder ? 1 : unansweredMax);
    const to = holder && !isSilent ? Uint8Array.fromHex(holder.hardwareAddress) : undefined;
    device.send(neighborProbeFor(address, device.hardwareAddress), to);
    if (!isSilent) return;
    // A busy holder keeps the address, because moving it breaks connections.
    if (await this.#isHolderServing()) {
      this.#whyUnserved = `${holder!.name} holds it, but its ARP or NDP replies do not reach this server`;
      return;
    }
    this.#receive();
    if (this.#unanswered === 0 || this.#isStopped) return;
    // If this fails, the store has a problem, which is reported with its own remedy.
    this.#servedMs = this.#nowMs;
    await this.#briefly(lease.transfer(holder, { name: nodeName, hardwareAddress: device.hardwareAddress.toHex() }));
  }

  async #hold(device: NeighborDevice): Promise<void> {
    const { address, lease, setAccepting, world } = this.#options;
    if (this.#tenure === undefined) world.log.info("took over the API address", { address });
    const tenure = (this.#tenure ??= { confirmedMs: -Infinity, announced: 0 });
    const askedMs = this.#nowMs;
    await this.#briefly(lease.refresh().then(() => (tenure.confirmedMs = Math.max(tenure.confirmedMs, askedMs))));
    if (!this.#isAnswering) return;
    // Repeated, because a firewall reload may have deleted the rules.
    setAccepting(true);
    // The probe reveals a host that has started to use the address.
    device.send(
      (tenure.announced++ < announcements ? gratuitousAnnouncement : neighborProbeFor)(address, device.hardwareAddress),
    );
    this.#pausedUntilMs = askedMs + renewalMs;
  }

  #receive(): void {
    const { address, lease } = this.#options;
    const device = this.#link?.device;
    if (device === undefined) return;
    for (const packet of device.receive()) {
      const { operation, sender, target } = packet;
      if (sender.address !== address && target.address !== address) continue;
      const hardwareAddress = sender.hardwareAddress.toHex();
      if (hardwareAddress === device.hardwareAddress.toHex()) continue;
      if (sender.address === address) {
        this.#unanswered = 0;
        this.#servedMs = this.#nowMs;
        if (hardwareAddress !== lease.holder?.hardwareAddress) this.#heardRival(hardwareAddress);
      } else if (operation === "request" && this.#isAnswering) {
        device.send(neighborReplyTo(packet, device.hardwareAddress), sender.hardwareAddress);
      }
    }
  }

  #heardRival(hardwareAddress: string): void {
    this.#rival = { hardwareAddress, firstMs: this.#recentRival?.firstMs ?? this.#nowMs, lastMs: this.#nowMs };
    // Neighbors may have cached the rival. One announcement wins them back, and the next probe checks again.
    if (this.#tenure) this.#tenure.announced = Math.min(this.#tenure.announced, announcements - 1);
  }

  async #isHolderServing(): Promise<boolean> {
    const { lease, nodeName, isServing } = this.#options;
    return lease.holder !== undefined && lease.holder.name !== nodeName && isServing(lease.holder.name);
  }

  readonly #fail = async (error: unknown): Promise<void> => {
    this.#failure = errorMessage(error);
    this.#pausedUntilMs = this.#nowMs + renewalMs;
    await this.#withdraw();
  };

  async #withdraw(): Promise<void> {
    const { lease, nodeName } = this.#options;
    this.#link?.stopListening();
    this.#link?.device.close();
    this.#link = undefined;
    if (lease.holder?.name === nodeName) await this.#briefly(lease.transfer(lease.holder, undefined));
    this.#endTenure();
  }

  #endTenure(): void {
    if (this.#tenure === undefined) return;
    this.#tenure = undefined;
    this.#unanswered = 0;
    this.#servedMs = this.#nowMs;
    this.#options.setAccepting(false);
  }

  /** Waits for a store request, but neither for long nor for its success. The next round sees the outcome. */
  async #briefly(request: Promise<unknown>): Promise<void> {
    const { clock, log } = this.#options.world;
    const result = request.catch((error: unknown) => log.debug("failed to access the API address record", { error }));
    await raceTimeout(clock, storeMsMax, { result, late: undefined });
  }
}
