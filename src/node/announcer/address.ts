/**
 * State of a load balancer address on its announcer node and on its standby, the deputy.
 *
 * ```
 * announcer: answering ── conflicting claim ──▶ silent ── the API confirms this node ──▶ answering
 * deputy:    silent ── the announcer stops responding ──▶ answering ── conflicting claim ──▶ silent
 * ```
 *
 * An announcer that cannot reach the API does not learn that its deputy was promoted. It sees the deputy's claim on the
 * network instead, and stops answering. Without a conflicting claim it keeps answering, so a control plane outage does
 * not stop traffic.
 */
export interface AddressState {
  readonly role: "announcer" | "deputy";
  readonly isAnswering: boolean;
}

export type AddressEvent =
  /** The API has assigned this node a role for the address. */
  | { readonly type: "assigned"; readonly role: AddressState["role"] }
  | { readonly type: "claimed by another machine" }
  | { readonly type: "announcer is silent" };

/**
 * - `announce`: tell all neighbors that this node has the address.
 * - `return`: tell all neighbors that the other claimant has it.
 * - `ask`: re-read this node's role from the API.
 */
export type AddressAction = "announce" | "return" | "ask" | undefined;

export function nextAddressState(
  state: AddressState | undefined,
  event: AddressEvent,
): { readonly state: AddressState; readonly action: AddressAction } {
  if (event.type === "assigned") {
    const { role } = event;
    // A deputy that has taken over keeps answering until it sees the announcer claim the address.
    const isAnswering = role === "announcer" || (state?.role === "deputy" && state.isAnswering);
    const isNews = role === "announcer" && state?.isAnswering !== true;
    return { state: { role, isAnswering }, action: isNews ? "announce" : undefined };
  }
  const { role, isAnswering } = state!;
  if (event.type === "announcer is silent") {
    const takesOver = role === "deputy" && !isAnswering;
    return { state: { role, isAnswering: isAnswering || takesOver }, action: takesOver ? "announce" : undefined };
  }
  const action = role === "announcer" ? "ask" : "return";
  return { state: { role, isAnswering: false }, action: isAnswering ? action : undefined };
}

/** Unanswered probes after which the announcer's host counts as down. */
const unansweredMax = 4;

/**
 * Detects that a host has stopped answering ARP or NDP probes. The host's kernel answers the probes, so a slow agent
 * does not look like a dead host. A host that has never answered is on another network segment, and never counts as
 * down.
 */
export class HostLiveness {
  /** Destination of the next probe. If undefined, the probe is broadcast. */
  hardwareAddress: Uint8Array | undefined;
  #unanswered = 0;

  heard(hardwareAddress: Uint8Array): void {
    this.hardwareAddress = hardwareAddress;
    this.#unanswered = 0;
  }

  /** Read this before sending each probe, after processing all replies. */
  get isSilent(): boolean {
    return this.hardwareAddress !== undefined && this.#unanswered >= unansweredMax;
  }

  asked(): void {
    this.#unanswered++;
  }
}
