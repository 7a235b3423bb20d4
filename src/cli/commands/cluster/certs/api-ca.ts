import { dataPaths } from "#app/index.ts";
import { findDataDirectory } from "#cli/connection/local-node.ts";
import { requestJson } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import type { CertificateList } from "#cluster/certificates/index.ts";
import type { MemberInfo } from "#cluster/membership/index.ts";
import { canonicalIp } from "#lib/base/index.ts";
import { constrainCa, describeCertificate, parseCa, readPkiFiles } from "#lib/pki/index.ts";
import { membersPath } from "../member/members.ts";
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
  const connection = adminConnectionOptions(options);
  const { nodes } = await requestJson<CertificateList>(io, connection, "GET", nodeCertificatesPath);
  // A compromised worker may report any certificate.
  const members = await requestJson<readonly MemberInfo[]>(io, connection, "GET", membersPath);
  const reported = nodes
    .filter(({ node }) => members.some(({ name, role }) => name === node && role !== "worker"))
    .flatMap(({ certificates }) => certificates.filter(({ name }) => name === "apiserver"));
  const names = [...new Set([describeCertificate(serving, ca.trusted), ...reported].flatMap((each) => each.names))];
  const domains = names.flatMap((name) => (canonicalIp(name) ? [] : name.replace(/^\*\./, "")));
  const addresses = names.flatMap((name) => canonicalIp(name) ?? []);
  io.out(`${(await constrainCa(ca.published, domains, addresses)).trimEnd()}\n`);
  io.error(
    `This CA is valid for these names with their subdomains, and these addresses: ${[...new Set([...domains, ...addresses])].join(", ")}\n`,
  );
}
