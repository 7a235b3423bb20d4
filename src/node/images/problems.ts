/** Describes damaged images for `agent status` and `agent check`. Pure. */
import type { ComponentProblem } from "#api/problems/index.ts";
import type { DamagedImage, ImageDamage } from "#node/runtime/images/index.ts";

const namesMax = 5;

export function imageProblemsOf({ damaged, runningDamaged }: ImageDamage): readonly ComponentProblem[] {
  const problems = damaged.slice(0, namesMax).map((image): ComponentProblem => ({
    code: "ImageDamaged",
    detail: `image ${image.name} is damaged (${image.path})`,
    remedy: `${remedyOf(image)} Then restart its pods.`,
  }));
  if (damaged.length > namesMax)
    problems.push({
      code: "ImageDamaged",
      detail: `also damaged: ${listOf(damaged.slice(namesMax).map(({ name }) => name))}`,
    });
  if (runningDamaged.length > 0)
    problems.push({
      code: "DamagedLayerInUse",
      detail: `containers still use the damaged files of ${listOf(runningDamaged)}`,
    });
  return problems;
}

function remedyOf({ name, isLoaded }: DamagedImage): string {
  if (isLoaded)
    return 'The node repairs it from any intact copy. If this persists, start the nodes that have one and run "agent check --images", or load the image again on this node.';
  return name.startsWith("sha256:")
    ? `Load the image again, or run "agent image rm ${name}" on this node.`
    : `Run "agent image pull ${name}" on this node.`;
}

const listOf = (names: readonly string[]): string =>
  names.slice(0, namesMax).join(", ") + (names.length > namesMax ? ` and ${names.length - namesMax} more` : "");
