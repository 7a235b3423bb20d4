/** Skips a build whose inputs and outputs are unchanged. */
import { join } from "node:path";
import { hashFiles, listSourceTree } from "../test/source-tree.ts";

export interface CachedBuild {
  readonly root: string;
  /** All inputs other than the source tree, as a JSON value. */
  readonly settings: unknown;
  /** Globs for the files that `build` writes. */
  readonly outputs: readonly string[];
  build(): Promise<void>;
}

/** Outside of a Git repository, the inputs are unknown, so this always builds. */
export async function buildIfChanged(options: CachedBuild): Promise<"built" | "reused"> {
  const stamp = Bun.file(join(options.root, ".cache/build-stamp"));
  const inputs = hashInputs(options);
  const currentStamp = () => `${inputs} ${hashOutputs(options)}`;
  if ((await stamp.exists()) && (await stamp.text()) === currentStamp()) return "reused";

  await options.build();
  // After an edit during the build, the outputs may match neither version of the sources.
  if (inputs !== undefined && inputs === hashInputs(options)) await stamp.write(currentStamp());
  return "built";
}

/** The binary also embeds documents and examples, so every file counts, except for tests. */
function hashInputs({ root, settings }: CachedBuild): string | undefined {
  const sources = listSourceTree(root)?.filter((path) => !path.endsWith(".test.ts"));
  return sources && Bun.SHA256.hash(JSON.stringify([hashFiles(sources, root), settings]), "hex");
}

function hashOutputs({ root, outputs }: CachedBuild): string {
  const paths = outputs.flatMap((glob) => [...new Bun.Glob(glob).scanSync({ cwd: root, dot: true })]);
  return hashFiles(paths.toSorted(), root);
}
