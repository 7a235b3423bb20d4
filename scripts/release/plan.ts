/** What the makers of all parts of a release are told. */
import type { Platform } from "./platforms.ts";

export interface ReleasePlan {
  readonly version: string;
  readonly platforms: readonly Platform[];
  /** The finished files go into `folder`, where the programs and the notices already are. */
  readonly folder: string;
  /** `work` is a temporary folder. */
  readonly work: string;
  /** The name is in full form, with a tag. */
  readonly image: string;
  readonly publicKey: string;
  /** The form is `https://github.com/OWNER/NAME`. */
  readonly repository: string | undefined;
  /** `time` is that of the commit. The files in packages get it. */
  readonly time: Date;
}

export const noticesName = "NOTICES.txt";
