import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, UsageError } from "#cli/index.ts";
import { readIngressCa } from "./https.ts";

const syntax = defineCommand("ingress-ca", "print the certificate of the Ingress CA")
  .connected()
  .examples("agent certs ingress-ca > kubun-ca.crt");

type Options = OptionsOf<typeof syntax>;

export const certsIngressCaCommand = syntax.runs("non-destructive", printIngressCa);

async function printIngressCa(io: Io, options: Options): Promise<void> {
  const certificate = await readIngressCa((await openSession(io, options)).client);
  if (certificate === undefined) throw new UsageError('the cluster has no Ingress yet; "agent deploy" creates one');
  io.out(`${certificate.trimEnd()}\n`);
}
