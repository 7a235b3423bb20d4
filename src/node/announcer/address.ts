/**
 * An address has a state on each of its two nodes.
 *
 *   announcer: answering ── another machine claims the address ──▶ silent ── the API confirms the node ──▶ answering
 *   deputy:    silent ── the machine of the announcer is silent ──▶ answering ── another machine claims it ──▶ silent
 *
 * An announcer that is cut off from the API does not hear that its deputy has become the announcer. It hears the claim
 * of that node instead, and stays silent. If no machine claims the address, it goes on, so a failure of all servers
 * stops no traffic.
 */
export interface AddressState {
  readonly role: "announcer" | "deputy";
  readonly isAnswering: boolean;
}

export type AddressEvent =
  /** The API says what the node is for the address. */
  | { readonly type: "assigned"; readonly role: AddressState["role"] }
  | { readonly type: "claimed by another machine" }
  | { readonly type: "announcer is silent" };

/**
 * `announce` tells all neighbours that the address is here, and `return` that the other machine has it. `ask` reads the
 * role from the API.
 */
export type AddressAction = "announce" | "return" | "ask" | undefined;

export function nextState(
  state: AddressState | undefined,
  event: AddressEvent,
): { readonly state: AddressState; readonly action: AddressAction } {
  if (event.type === "assigned") {
    const { role } = event;
    // A deputy that answers goes on until it hears the announcer.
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

/** This many questions to the announcer's machine may stay without an answer. */
const unansweredMax = 4;

/**
 * Detects whether a machine has fallen silent. Its kernel answers, so a slow agent does not count as a dead machine. A
 * machine that has never answered is in another network segment, and says nothing.
 */
export class MachineWatch {
  /** The next question goes to this address, or to all machines if it is absent. */
  hardwareAddress: Uint8Array | undefined;
  #unanswered = 0;

  heard(hardwareAddress: Uint8Array): void {
    this.hardwareAddress = hardwareAddress;
    this.#unanswered = 0;
  }

  /** Call `isSilent` before each question, after reading all answers. */
  get isSilent(): boolean {
    return this.hardwareAddress !== undefined && this.#unanswered >= unansweredMax;
  }

  asked(): void {
    this.#unanswered++;
  }
}
