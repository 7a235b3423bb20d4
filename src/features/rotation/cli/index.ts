/** `agent rotate-credentials`. Every `agent` invocation loads this file, so imports are lazy. */
import type { CommandEntry } from "#cli/index.ts";

export const rotationCommands: readonly CommandEntry[] = [
  { name: "rotate-credentials", load: async () => (await import("./rotate-credentials.ts")).rotateCredentialsCommand },
];
