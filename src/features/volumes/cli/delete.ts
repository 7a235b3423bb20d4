import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, isConfirmed, type OptionsOf, withProgress } from "#cli/index.ts";
import { findUnknownDirectory, readVolumeOverview } from "./directories.ts";

const syntax = defineCommand("delete <node/directory>", "delete a directory that belongs to no volume")
  .option("-y, --yes", "do not ask for confirmation")
  .connected()
  .examples("agent volume delete m2/pvc-1f0c…");

type Options = OptionsOf<typeof syntax>;

export const volumeDeleteCommand = syntax.runs(deleteDirectory);

/** Returns the exit code. */
async function deleteDirectory(io: Io, location: string, options: Options): Promise<number> {
  const { client } = await openSession(io, options);
  const { nodeName, kind, name, claim } = findUnknownDirectory(await readVolumeOverview(client), location);
  const question = `This permanently deletes the files in ${location}${claim ? `. Their last claim was ${claim}` : ""}. Continue?`;
  if (!options.yes && !(await isConfirmed(io, question))) return 1;
  // A volume may have started to use the directory while the prompt was open.
  findUnknownDirectory(await readVolumeOverview(client), location);
  const path = `/api/v1/nodes/${encodeURIComponent(nodeName)}/proxy/${kind}/${encodeURIComponent(name)}`;
  await withProgress(io, `deleting ${location}`, async () => (await client.raw(path, { method: "DELETE" })).text());
  io.out(`${location} deleted\n`);
  return 0;
}
