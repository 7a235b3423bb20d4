import { dataPaths } from "#app/index.ts";
import { findDataDirectory } from "#cli/connection/local-node.ts";
import { requestJson } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import type { CertificateList } from "#cluster/certificates/index.ts";
import { canonicalIp } from "#lib/base/index.ts";
import { constrainCa, describeCertificate, parseCa, readPkiFiles } from "#lib/pki/index.ts";
import { adminConnectionOptions, nodeCertificatesPath } from "./certificates.ts";

const syntax = defineCommand(
  "api-ca",
  "print the API's CA for a browser",
  "Print a certificate of the API's CA that is valid only for the cluster's present names and addresses. Run it on a server.",
)
  .connected()
  .examples("sudo agent certs api-ca > kubun-api-ca.crt");

export const certsApiCaCommand = syntax.runs("non-destructive", printApiCa);

async function printApiCa(io: Io, options: OptionsOf<typeof syntax>): Promise<void> {
  const paths = dataPaths(findDataDirectory(options));
  const files = readPkiFiles(paths.pki);
  const ca = parseCa(files.get("ca.crt") ?? "", files.get("ca.key") ?? "");
  const serving = files.get("apiserver.crt");
  if (ca === undefined || serving === undefined)
    throw new UsageError(`${paths.root} holds no server; run this on a server, with sudo or with its --data-dir`);
  // A client rejects a certificate if any of its names is not permitted, and each server has some of its own.
  const { nodes } = await requestJson<CertificateList>(
    io,
    adminConnectionOptions(options),
    "GET",
    nodeCertificatesPath,
  );
  const reported = nodes.flatMap(({ certificates }) => certificates.filter(({ name }) => name === "apiserver"));
  const names = [...new Set([describeCertificate(serving, ca.trusted), ...reported].flatMap((each) => each.names))];
  const domains = names.flatMap((name) => (canonicalIp(name) ? [] : name.replace(/^\*\./, "")));
  io.out(
    `${(
      await constrainCa(
        ca.published,
        domains,
        names.flatMap((name) => canonicalIp(name) ?? []),
      )
    ).trimEnd()}\n`,
  );
}
