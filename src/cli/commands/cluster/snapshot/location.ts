/** Opens snapshot locations: local directories and S3 buckets. */
import { resolve } from "node:path";
import { loadSnapshotConversion, s3FromEnvironment } from "#app/index.ts";
import { UsageError } from "#cli/errors.ts";
import { defineFlags, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import {
  type ClusterSnapshot,
  SnapshotError,
  type SnapshotLocation,
  isS3,
  openSnapshotLocation,
  splitSnapshotPath,
} from "#store/cluster-snapshot/index.ts";

export const s3Flags = defineFlags()
  .option("--s3-endpoint <url>", "S3 endpoint (default: $AWS_ENDPOINT_URL)")
  .option("--s3-region <region>", "S3 region (default: $AWS_REGION)");

type S3Options = OptionsOf<typeof s3Flags>;

export async function readSnapshotFrom(io: Io, target: string, options: S3Options): Promise<ClusterSnapshot> {
  const { location, name } = splitSnapshotPath(isS3(target) ? target : resolve(target));
  const { readConvertedSnapshot } = await loadSnapshotConversion();
  try {
    return await withProgress(io, `reading ${target}`, () =>
      snapshotLocationOf(location, options).read(name, readConvertedSnapshot),
    );
  } catch (error) {
    if (error instanceof SnapshotError)
      throw new SnapshotError(`${target} cannot be used: ${error.message}`, { cause: error });
    if ((error as NodeJS.ErrnoException).code === "ENOENT")
      throw new SnapshotError(`${target} does not exist; see "agent snapshot list"`);
    throw error;
  }
}

export function snapshotLocationOf(target: string, { s3Endpoint, s3Region }: S3Options): SnapshotLocation {
  if (!isS3(target)) return openSnapshotLocation(resolve(target), {});
  if (!/^s3:\/\/[^/]+/.test(target)) throw new UsageError(`${target} has no bucket name; use s3://bucket/prefix`);
  const settings = s3FromEnvironment({
    ...(s3Endpoint ? { endpoint: s3Endpoint } : {}),
    ...(s3Region ? { region: s3Region } : {}),
  });
  if (settings.accessKeyId === undefined || settings.secretAccessKey === undefined) {
    throw new UsageError("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to use S3");
  }
  return openSnapshotLocation(target, settings);
}
