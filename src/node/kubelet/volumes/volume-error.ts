import { errorMessage } from "#lib/base/index.ts";

/** A volume that cannot be set up, with upstream's message for the FailedMount event. */
export class VolumeError extends Error {
  override readonly name = "VolumeError";
  constructor(volume: string, cause: unknown) {
    super(`MountVolume.SetUp failed for volume ${JSON.stringify(volume)} : ${errorMessage(cause)}`, { cause });
  }
}
