/** A subcommand of `agent certs`. Every `agent` invocation loads this file, so imports are lazy. */
import type { CommandEntry } from "#cli/index.ts";

export const ingressCertsCommands: readonly CommandEntry[] = [
  { name: "ingress-ca", load: async () => (await import("./ingress-ca.ts")).certsIngressCaCommand },
];
