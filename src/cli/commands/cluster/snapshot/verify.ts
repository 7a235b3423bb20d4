import { formatData, isDataFormat } from "#cli/output/format.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { readSnapshotFrom, s3Flags } from "./location.ts";

const syntax = defineCommand("verify <snapshot>", "check the integrity of a snapshot")
  .outputs("table", "json", "yaml")
  .with(s3Flags)
  .examples("agent snapshot verify kubun-20261201T150000Z.db");

type Options = OptionsOf<typeof syntax>;

export const snapshotVerifyCommand = syntax.runs("non-destructive", verifySnapshot);

async function verifySnapshot(io: Io, target: string, options: Options): Promise<void> {
  const { info, files, leases } = await readSnapshotFrom(io, target, options);
  const verified = { ...info, leases: leases.length, files: files.size };
  if (isDataFormat(options.output)) {
    io.out(formatData(verified, options.output));
    return;
  }
  io.out(
    `${target} is complete: ${info.keys} keys at revision ${info.revision}, saved on node ${info.nodeName} ` +
      `at ${info.time} by kubun ${info.version}\n`,
  );
}
