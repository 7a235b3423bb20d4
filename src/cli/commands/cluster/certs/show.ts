import { existsSync } from "node:fs";
import { dataPaths, readNodeFile } from "#app/index.ts";
import { findDataDirectory } from "#cli/connection/local-node.ts";
import { requestJson } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import {
  type CertificateList,
  certificateWarnings,
  inspectNodeCertificates as describeDirectory,
  certificatePurposeOf,
} from "#cluster/certificates/index.ts";
import { openPkiDirectory, renewBeforeDays } from "#lib/pki/index.ts";
import { adminConnectionOptions, dayMs, describeRotation, nodeCertificatesPath, parseDays } from "./certificates.ts";

const syntax = defineCommand(
  "show",
  "list certificates and certificate authorities",
  "List the certificates and certificate authorities (CAs) of this node, or of all nodes. Exits with 1 if a " +
    "certificate has expired.",
)
  .option("--all", "show all nodes, and CA rotations in progress")
  .option("--within <time>", "also exit with 1 if a certificate expires within this time, such as 30d")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("sudo agent certs show", "agent certs show --all --within 30d");

type Options = OptionsOf<typeof syntax>;

export const certsShowCommand = syntax.runs("non-destructive", showCertificates);

/** Returns the exit code: 1 if a certificate has expired or expires within `--within`. */
async function showCertificates(io: Io, options: Options): Promise<number> {
  const withinMs = options.within === undefined ? 0 : parseDays(options.within);
  const list = options.all
    ? await requestJson<CertificateList>(io, adminConnectionOptions(options), "GET", nodeCertificatesPath)
    : await ofThisNode(options);
  const nowMs = Date.now();
  const view = viewOf(list, nowMs);
  if (isDataFormat(options.output)) io.out(formatData(view, options.output));
  else io.out(formatCertificates(view, options.all ?? false));
  const ending = view.certificates.filter(({ ends }) => Date.parse(ends) - nowMs <= withinMs);
  return ending.length > 0 ? 1 : 0;
}

async function ofThisNode({ dataDir }: Options): Promise<CertificateList> {
  const paths = dataPaths(findDataDirectory({ dataDir }));
  const file = readNodeFile(paths.node);
  if (file === undefined) throw new UsageError(`${paths.root} holds no node; pass its --data-dir, or use --all`);
  if (!existsSync(paths.pki)) throw new UsageError(`this node's certificates are missing: ${paths.pki} does not exist`);
  return readNodeCertificates(paths.pki, file.nodeName);
}

export interface CertificatesView {
  readonly certificates: readonly CertificateView[];
  readonly authorities: readonly AuthorityView[];
  readonly replacements: CertificateList["replacements"];
  readonly warnings: CertificateList["warnings"];
}

interface CertificateView {
  readonly node: string;
  readonly name: string;
  readonly purpose: string;
  readonly names: readonly string[];
  readonly authority: string;
  readonly issued: string;
  readonly ends: string;
  readonly daysLeft: number;
  /** When the node will renew the certificate. */
  readonly renewal: string;
}

interface AuthorityView {
  readonly node: string;
  readonly name: string;
  readonly fingerprint: string;
  readonly signing: boolean;
  /** Expiry time. Empty for the ServiceAccount token key, which never expires. */
  readonly ends: string;
}

function viewOf({ nodes, replacements, warnings }: CertificateList, nowMs: number): CertificatesView {
  const time = (ms: number): string => new Date(ms).toISOString().replace(/\.\d+Z$/, "Z");
  return {
    certificates: nodes.flatMap(({ node, certificates }) =>
      certificates.map(({ name, names, authority, notBeforeMs, notAfterMs }) => ({
        node,
        name,
        purpose: certificatePurposeOf(name),
        names,
        authority,
        issued: time(notBeforeMs),
        ends: time(notAfterMs),
        daysLeft: Math.floor((notAfterMs - nowMs) / dayMs),
        renewal: time(notAfterMs - renewBeforeDays * dayMs),
      })),
    ),
    authorities: nodes.flatMap(({ node, authorities: known }) =>
      known.map(({ name, fingerprint, signing, notAfterMs }) => ({
        node,
        name,
        fingerprint,
        signing,
        ends: notAfterMs === 0 ? "" : time(notAfterMs),
      })),
    ),
    replacements,
    warnings,
  };
}

const namesShownMax = 3;

function formatCertificates(view: CertificatesView, hasNodes: boolean): string {
  const ofNode = (node: string, cells: readonly string[]): readonly string[] => (hasNodes ? [node, ...cells] : cells);
  const day = (time: string): string => time.slice(0, 10);
  const rows = view.certificates.map(({ node, name, purpose, names, authority, ends, daysLeft, renewal }) => {
    const shown = names.slice(0, namesShownMax).join(", ") + (names.length > namesShownMax ? ", …" : "");
    return ofNode(node, [name, purpose, shown || "-", authority, day(ends), leftOf(daysLeft), day(renewal)]);
  });
  const heads = ["CERTIFICATE", "FOR", "NAMES", "SIGNED BY", "EXPIRES", "LEFT", "RENEWAL"];
  const known = view.authorities.map(({ node, name, signing, fingerprint, ends }) =>
    ofNode(node, [name, signing ? "signs" : "trusted", day(ends) || "never", fingerprint.slice(0, 12)]),
  );
  return [
    formatTable(ofNode("NODE", heads), rows),
    `\n${formatTable(ofNode("NODE", ["AUTHORITY", "STATE", "EXPIRES", "FINGERPRINT"]), known)}`,
    ...view.replacements.map((each) => `\n${describeRotation(each)}\n`),
    ...view.warnings.map(({ node, message }) => `\nWarning: ${node}: ${message}\n`),
  ].join("");
}

const leftOf = (days: number): string => (days < 0 ? "EXPIRED" : `${days}d`);

/** Reads the `pki` directory, so it needs no running agent. */
function readNodeCertificates(directory: string, nodeName: string): CertificateList {
  const node = describeDirectory(openPkiDirectory(directory), nodeName);
  return { nodes: [node], replacements: [], warnings: certificateWarnings(node, Date.now()) };
}
