/** Implements `--shard I/N`. */
import { InvalidArgumentError } from "commander";
import { groupTestFiles } from "./plan.ts";

export interface Shard {
  /** From 1 to `count`. */
  readonly index: number;
  readonly count: number;
}

/**
 * Returns the files of one shard. Files that share a process stay together, so a shard fails as the whole run would.
 * Neighbors in the tier table have similar costs, so dealing them out in turn balances the shards.
 */
export const filesOfShard = (files: readonly string[], { index, count }: Shard): readonly string[] =>
  groupTestFiles(files).flatMap((group, position) => (position % count === index - 1 ? group.files : []));

export function parseShard(text: string): Shard {
  const [, index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.map(Number) ?? [];
  if (index < 1 || index > count) throw new InvalidArgumentError("Use I/N with I from 1 to N, such as 2/4.");
  return { index, count };
}
