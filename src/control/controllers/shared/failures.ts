/** What errors mean for controllers. */
import { errorMessage } from "#lib/base/index.ts";

export function errorText(error: unknown): string {
  return errorMessage(error);
}
