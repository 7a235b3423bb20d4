/** The machines of a simulation, requests to their members, and membership changes. */
import { MembershipError } from "#store/member/index.ts";
import type { Member, MemberOrigin } from "#store/member/index.ts";
import type { Configuration, MemberId, Membership } from "#store/raft/index.ts";
import { StorageError } from "#store/mvcc/index.ts";
import { InvariantViolation } from "./checkers/violation.ts";
import { Machine } from "./machine.ts";
import type { MachineOptions } from "./machine.ts";

export type CallOutcome<T> =
  | { readonly type: "done"; readonly value: T }
  | { readonly type: "error"; readonly error: StorageError | MembershipError }
  /** The process died or the request timed out. */
  | { readonly type: "lost"; readonly why: string };

const clusterId = "00000000-0000-4000-a000-000000000001";
/** Maximum number of members in the configuration. */
const machinesMax = 7;

export class Cluster {
  readonly machines = new Map<MemberId, Machine>();
  readonly #options: Omit<MachineOptions, "id" | "origin">;
  #nextId = 1;

  constructor(options: Omit<MachineOptions, "id" | "origin">) {
    this.#options = options;
  }

  /** Starts the founding members. */
  start(): void {
    const { size } = this.#options.profile;
    const ids = Array.from({ length: size }, (_, i) => i + 1);
    const initialMembers: Configuration = { voters: [ids], learners: [], addresses: addressesOf(ids) };
    for (const _ of ids) this.add(size === 1 ? { clusterInit: true } : { initialMembers });
  }

  /** Adds and starts a machine with an empty disk. Does not add its member to the Raft configuration. */
  add(how: Pick<MemberOrigin, "clusterInit" | "initialMembers"> = {}, id = this.#nextId++): Machine {
    const random = this.#options.random.fork(`machine ${id}`);
    const machine = new Machine({ ...this.#options, id, random, origin: { clusterId, memberId: id, ...how } });
    this.machines.set(id, machine);
    machine.start();
    return machine;
  }

  get up(): readonly Machine[] {
    return [...this.machines.values()].filter(({ state }) => state === "up");
  }

  get usable(): readonly Machine[] {
    return [...this.machines.values()].filter(({ state }) => state !== "lost" && state !== "removed");
  }

  /** The running leader with the highest term. */
  get leader(): Machine | undefined {
    const leading = this.up.filter((machine) => machine.member!.status().role === "leader");
    return leading.sort((l, r) => r.member!.status().term - l.member!.status().term)[0];
  }

  /** The leader's view of the configuration. */
  get configuration(): Configuration | undefined {
    return this.leader?.member!.status().configuration;
  }

  /**
   * Sends a request to a member. With `mustAnswer`, a timeout while the member is alive fails the run. A response after
   * the process has died is ignored.
   */
  call<T>(
    machine: Machine,
    timeoutMs: number,
    action: (member: Member) => Promise<T>,
    mustAnswer = true,
  ): Promise<CallOutcome<T>> {
    const { process, member } = machine;
    if (process === undefined || member === undefined) return Promise.resolve({ type: "lost", why: "not there" });
    return new Promise((resolve) => {
      const { timeline } = this.#options;
      const cancel = timeline.after(timeoutMs, () => {
        resolve({ type: "lost", why: "no answer in time" });
        if (mustAnswer)
          timeline.fail(
            new InvariantViolation(`m${machine.id} has not answered for ${timeoutMs} ms: ${String(action)}`),
          );
      });
      const finish = (outcome: CallOutcome<T>): void => {
        cancel();
        resolve(outcome);
      };
      process.onDeath(() => finish({ type: "lost", why: "the process ended" }));
      process.enter(() => {
        action(member).then(
          (value) => process.enter(() => finish({ type: "done", value })),
          (error: unknown) => process.enter(() => finish(this.#toOutcome(error))),
        );
      });
    });
  }

  /** Requests a membership change from the leader. Returns true if the change completed. */
  async change(target: (now: Membership) => Membership | undefined): Promise<boolean> {
    const { leader, configuration } = this;
    if (leader === undefined || configuration === undefined || configuration.voters.length > 1) return false;
    const now: Membership = { voters: configuration.voters[0]!, learners: configuration.learners };
    const wanted = target(now);
    if (wanted === undefined) return false;
    const { voters, learners } = wanted;
    if (voters.length + learners.length > machinesMax) return false;
    const addresses = addressesOf([...voters, ...learners]);
    this.#options.observer.trace(`membership: ${voters.join(",")} learners ${learners.join(",")}, by m${leader.id}`);
    const outcome = await this.call(leader, 15_000, (member) =>
      member.changeMembership({ voters, learners, addresses }),
    );
    const { trace } = this.#options.observer;
    trace(`membership ${outcome.type}${outcome.type === "error" ? `: ${outcome.error.message}` : ""}`);
    return outcome.type === "done";
  }

  #toOutcome(error: unknown): CallOutcome<never> {
    if (error instanceof StorageError || error instanceof MembershipError) return { type: "error", error };
    this.#options.timeline.fail(new Error("a member rejected with an unexpected error", { cause: error }));
    return { type: "lost", why: String(error) };
  }
}

export function addressesOf(ids: readonly MemberId[]): Readonly<Record<MemberId, string>> {
  return Object.fromEntries(ids.map((id) => [id, `m${id}:2380`]));
}
