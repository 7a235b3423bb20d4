/**
 * Probes the paths to other nodes: whether they reply, from which address and port, and up to which packet size. The
 * requests also keep NAT mappings alive.
 *
 * ```
 * unmeasured ── reply and MTU search ──► open ◄── reply and MTU search ──┐
 *      └── unanswered requests ──► lost ◄──┘                             │
 *                                    └───────────────────────────────────┘
 * ```
 *
 * Only a reply to a fresh request changes an endpoint, so a replayed packet cannot redirect traffic.
 */
import { type Cancel, cidrOf, equalJson, ipFamilyOf, formatIp, type World } from "#lib/base/index.ts";
import { addressHashOf } from "../ranges.ts";
import { udpHeaderBytes } from "./forwarding.ts";
import type { Endpoint, MeshMember } from "./member.ts";
import { MtuSearch } from "./mtu-search.ts";
import { decodeProbe, encodeProbe, isProbeAuthentic, type ProbePacket, type ProbeSigningKey } from "./probe-packet.ts";
import type { ProbeTransport, ProbeTarget } from "./targets.ts";

export interface PathProbeResult {
  /** 0 if the path is lost, and undefined if it has not been measured. */
  readonly mtu: number | undefined;
  readonly endpoint: Endpoint | undefined;
}

export interface ProberOptions {
  readonly world: Pick<World, "clock" | "random">;
  readonly self: Pick<MeshMember, "name" | "podCidrs">;
  /** Returns the secret that this node shares with the owner of a key. */
  readonly secretWith: (probeKey: string) => Uint8Array;
  readonly mtuMax: () => number;
  readonly send: (carrier: ProbeTransport, bytes: Uint8Array, to: Endpoint) => void;
  readonly onChange: () => void;
}

/** Probe intervals. NAT routers keep an idle UDP flow for at least 30 s. */
const paces = {
  tunnel: { openMs: 4_000, lostMs: 4_000, mtuMs: 30_000 },
  routes: { openMs: 15_000, lostMs: 4_000, mtuMs: 15_000 },
  metered: { openMs: 20_000, lostMs: 20_000, mtuMs: 3_600_000 },
  /** Two workers that cannot reach each other use a relay, so they can retry slowly. */
  meteredWorker: { openMs: 20_000, lostMs: 120_000, mtuMs: 3_600_000 },
} as const;
const tickMs = 250;
const retryMs = 1_000;
/** Counts requests rather than seconds, so that a process that was suspended does not declare paths lost. */
const unansweredMax = { unmeasured: 5, open: 10 } as const;
/** Maximum requests from unknown endpoints that are probed back between two rounds. */
const challengesMax = 8;

interface Session {
  target: ProbeTarget;
  secret: Uint8Array;
  mtu: number | undefined;
  endpoint: Endpoint | undefined;
  unanswered: number;
  challenges: number;
  /** Highest sequence number answered so far. Only later replies count. */
  answered: number;
  dueMs: number;
  search: MtuSearch | undefined;
  searchDueMs: number;
}

export class PathProber {
  readonly #options: ProberOptions;
  readonly #id: number;
  #sessions = new Map<string, Session>();
  #sequence: number;
  #timer: { readonly atMs: number; readonly cancel: Cancel } | undefined;

  constructor(options: ProberOptions) {
    this.#options = options;
    this.#id = idOf(options.self);
    this.#sequence = Math.floor(options.world.random.float() * 2 ** 47);
  }

  /** Call this when this node's own key has changed. */
  renewSecrets(): void {
    for (const session of this.#sessions.values())
      session.secret = this.#options.secretWith(session.target.peer.record!.probeKey);
  }

  /** A new target starts from the result of `formerOf`, which an earlier process may have measured. */
  setTargets(targets: readonly ProbeTarget[], formerOf: (target: ProbeTarget) => PathProbeResult): void {
    const before = this.#sessions;
    this.#sessions = new Map();
    for (const target of targets) {
      const key = keyOf(target.carrier, idOf(target.peer));
      const { probeKey } = target.peer.record!;
      const known = before.get(key);
      const session: Session =
        known?.target.peer.record!.probeKey === probeKey
          ? known
          : {
              target,
              secret: this.#options.secretWith(probeKey),
              ...formerOf(target),
              ...unused,
              answered: this.#sequence,
            };
      // Probe again right away: when a link recovers, the report that it was lost can arrive before the next request is
      // due.
      const mayBeBack =
        session.mtu === 0 && (targets.length > before.size || target.peer.isReady !== session.target.peer.isReady);
      if (mayBeBack || !equalJson(session.target.candidates, target.candidates)) session.dueMs = 0;
      session.target = target;
      this.#sessions.set(key, session);
      this.#wakeAt(session.dueMs);
    }
  }

  measurements(): Iterable<PathProbeResult & { readonly target: ProbeTarget }> {
    return this.#sessions.values();
  }

  stop(): void {
    this.#sessions.clear();
    this.#timer?.cancel();
  }

  receive(carrier: ProbeTransport, bytes: Buffer, from: Endpoint): void {
    const packet = decodeProbe(bytes);
    const session = packet && this.#sessions.get(keyOf(carrier, packet.sender));
    if (!packet || !session || !isProbeAuthentic(bytes, this.#signing(session, "in"))) return;
    // A network that translates pod addresses cannot carry plain routes.
    if (carrier !== "tunnel" && from.address !== session.target.candidates[0]!.address) return;
    if (packet.type === "reply") return this.#onReply(session, packet, from);

    const reply = encodeProbe({ ...packet, type: "reply", sender: this.#id }, this.#signing(session, "out"));
    this.#options.send(carrier, reply, from);
    const isNews = !equalJson(from, session.endpoint) || session.unanswered > 1;
    if (isNews && session.challenges++ < challengesMax) this.#request(session, from);
  }

  #onReply(session: Session, { sequence, size }: ProbePacket, from: Endpoint): void {
    if (sequence > this.#sequence) return;
    const isKnown = equalJson(from, session.endpoint);
    // Packets can be reordered, so an older reply still counts for the MTU search.
    if (isKnown && sequence > session.answered - sequencesInFlightMax) session.search?.onAnswer(size);
    if (sequence <= session.answered) return;
    const nowMs = this.#options.world.clock.monotonicMs();
    if (from.address !== session.endpoint?.address) {
      session.search = undefined;
      session.searchDueMs = 0;
    }
    session.answered = sequence;
    session.unanswered = 0;
    session.endpoint = from;
    if (!isKnown) this.#options.onChange();

    if (session.search === undefined && (nowMs >= session.searchDueMs || !session.mtu)) {
      session.search = new MtuSearch({ max: this.#options.mtuMax(), expected: session.mtu || Infinity });
      this.#searchRound(session);
      this.#tryBestEndpoint(session);
    }
    this.#finishSearch(session);
    session.dueMs = nowMs + (session.search ? tickMs : paceOf(session.target).openMs);
    this.#wakeAt(session.dueMs);
  }

  #round(session: Session, nowMs: number): void {
    const { target, endpoint, unanswered } = session;
    if (unanswered >= (session.mtu ? unansweredMax.open : unansweredMax.unmeasured)) {
      session.search = undefined;
      this.#setMtu(session, 0);
    }
    if (unanswered === 0) this.#searchRound(session);
    this.#finishSearch(session);
    const others = endpoint && unanswered < 2 ? [] : target.candidates.filter((each) => !equalJson(each, endpoint));
    for (const to of endpoint ? [...others, endpoint] : others) this.#request(session, to);
    session.unanswered++;
    session.challenges = 0;
    session.dueMs =
      nowMs + (session.mtu === 0 && unanswered >= unansweredMax.unmeasured ? paceOf(target).lostMs : retryMs);
  }

  /**
   * Only the node with the smaller name tries the best endpoint, and its peer follows. If both nodes tried, the path
   * could flap.
   */
  #tryBestEndpoint(session: Session): void {
    const { candidates, peer } = session.target;
    const best = candidates.at(-1);
    if (best && best.address !== session.endpoint?.address && this.#options.self.name < peer.name)
      this.#request(session, best);
  }

  #searchRound(session: Session): void {
    for (const size of session.search?.nextRound() ?? []) this.#request(session, session.endpoint!, size);
  }

  #finishSearch(session: Session): void {
    const mtu = session.search?.result;
    if (mtu === undefined) return;
    session.search = undefined;
    session.searchDueMs = this.#options.world.clock.monotonicMs() + paceOf(session.target).mtuMs;
    this.#setMtu(session, mtu);
  }

  #setMtu(session: Session, mtu: number): void {
    if (session.mtu === mtu) return;
    session.mtu = mtu;
    this.#options.onChange();
  }

  #request(session: Session, to: Endpoint, size = 0): void {
    const packet = { type: "request", sender: this.#id, sequence: ++this.#sequence, size } as const;
    const bytes = encodeProbe(packet, this.#signing(session, "out"), size - udpHeaderBytes[ipFamilyOf(to.address)]);
    this.#options.send(session.target.carrier, bytes, to);
  }

  #signing({ secret, target: { carrier, peer } }: Session, direction: "in" | "out"): ProbeSigningKey {
    const ends = [this.#options.self.name, peer.name];
    return { secret, context: [carrier, ...(direction === "out" ? ends : ends.reverse())].join(" ") };
  }

  /** One timer serves all sessions, and sessions that are due within the same tick share a wake-up. */
  #wakeAt(dueMs: number): void {
    const { clock } = this.#options.world;
    const atMs = Math.ceil(dueMs / tickMs) * tickMs;
    if (this.#timer !== undefined && this.#timer.atMs <= atMs) return;
    this.#timer?.cancel();
    const cancel = clock.after(Math.max(atMs - clock.monotonicMs(), 0), () => {
      this.#timer = undefined;
      const nowMs = Math.max(clock.monotonicMs(), atMs);
      for (const session of this.#sessions.values()) {
        if (session.dueMs <= nowMs) this.#round(session, nowMs);
        this.#wakeAt(session.dueMs);
      }
    });
    this.#timer = { atMs, cancel };
  }
}

/** Upper bound on the requests in one round of an MTU search. */
const sequencesInFlightMax = 32;
const unused = { unanswered: 0, challenges: 0, dueMs: 0, search: undefined, searchDueMs: 0 } as const;

const keyOf = (carrier: ProbeTransport, id: number): string => `${carrier} ${id}`;

const idOf = ({ podCidrs }: Pick<MeshMember, "podCidrs">): number =>
  Buffer.from(addressHashOf(formatIp(cidrOf(podCidrs[0]!)))).readUInt32BE();

function paceOf({ carrier, isMetered, peer }: ProbeTarget) {
  if (isMetered) return peer.isServer && carrier === "tunnel" ? paces.metered : paces.meteredWorker;
  return carrier === "tunnel" ? paces.tunnel : paces.routes;
}
