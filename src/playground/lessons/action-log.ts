/** What the learner did, for the goals whose result can also come about in another way. */
import type { ClusterNode, Message } from "#lab/library/public.ts";

export interface LearnerAction {
  /** An API verb, `start` for a container start that was shown in slow motion, or the method of a `curl` request. */
  readonly verb: string;
  /** `RESOURCE/NAME` in the default namespace, or the path of a `curl` request. */
  readonly target: string;
  /** The nodes that were off at the time. */
  readonly offNodes?: readonly string[];
}

const actionsMax = 1_000;

export class ActionLog {
  /** Oldest first. */
  actions: readonly LearnerAction[] = [];

  add(action: LearnerAction): void {
    this.actions = [...this.actions.slice(1 - actionsMax), action];
  }

  addMessage({ verb, resource, namespace, name }: Message, nodes: readonly ClusterNode[]): void {
    if (namespace !== "default") return;
    const offNodes = nodes.filter(({ isUp }) => !isUp).map((node) => node.name);
    this.add({ verb, target: `${resource.split("/")[0]}/${name}`, offNodes });
  }

  /** Returns the targets of all actions with this verb. */
  targetsOf(verb: string): readonly string[] {
    return this.actions.filter((each) => each.verb === verb).map(({ target }) => target);
  }
}
