/** Types for attacks from inside a pod. Files in this directory run in the pod, and may import only each other. */

/** The addresses to attack. */
export interface PodAttackTargets {
  readonly node: string;
  readonly victim: string;
  /** Another tenant's pod. */
  readonly victimName: string;
  /** A file on the node that no pod may see. */
  readonly secretFile: string;
}

/**
 * `attack` returns what the attacker gained, or throws. The test compares that text, or the error code, with `refusal`.
 */
export type PodAttack = readonly [
  what: string,
  attack: (targets: PodAttackTargets) => unknown,
  refusal: string | RegExp,
];
