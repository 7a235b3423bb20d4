/** What the commands that mirror kubectl have in common. */

/** All top-level commands of kubectl, whether or not `agent` has them. */
const kubectlCommands = new Set(
  `alpha annotate api-resources api-versions apply attach auth autoscale certificate cluster-info config convert cordon cp
   create debug delete describe diff drain edit events exec explain expose get kuberc kustomize label logs options patch
   plugin port-forward proxy replace rollout run scale set taint top uncordon version wait`.split(/\s+/),
);

/** Global flags of kubectl that take a value. */
const globalFlag =
  /^(-[nsv]|--(namespace|kubeconfig|context|as|as-group|as-uid|user|cluster|server|token|request-timeout|v))$/;

export const isKubectlCommand = ([name = ""]: readonly string[]): boolean => kubectlCommands.has(name);

/**
 * kubectl accepts its global flags anywhere, as in `rollout -n shop status deploy/web`. Moves them behind the leading
 * operands, so that the innermost command parses them. Other command lines are returned unchanged.
 */
export function withGlobalFlagsLast(words: readonly string[]): readonly string[] {
  const operands: string[] = [];
  const flags: string[] = [];
  const rest = [...words];
  for (let word = rest[0]; word !== undefined; word = rest[0]) {
    if (!word.startsWith("-")) operands.push(...rest.splice(0, 1));
    else if (globalFlag.test(word)) flags.push(...rest.splice(0, 2));
    else if (globalFlag.test(word.replace(/=.*|(?<=^-\w).+/s, ""))) flags.push(...rest.splice(0, 1));
    else break;
  }
  return isKubectlCommand(operands) ? [...operands, ...flags, ...rest] : words;
}
