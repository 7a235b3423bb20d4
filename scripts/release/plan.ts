/** The inputs shared by all release steps. */
import type { Platform } from "./platforms.ts";

export interface ReleasePlan {
  readonly version: string;
  readonly platforms: readonly Platform[];
  /** Output directory, which already contains the binaries and notices. */
  readonly directory: string;
  /** Temporary directory. */
  readonly work: string;
  /** Fully qualified image name, with a tag. */
  readonly image: string;
  readonly publicKey: string;
  /** The form is `https://github.com/OWNER/NAME`. */
  readonly repository: string | undefined;
  /** Commit time, used as the modification time of packaged files. */
  readonly time: Date;
}

export const noticesName = "NOTICES.txt";
