/** What `agent certs show` and `agent certs rotate` share. */
import { resolve } from "node:path";
import { dataPaths } from "#app/index.ts";
import type { ConnectionOptions } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import type { CertificateList } from "#cluster/certificates/index.ts";
import { parseDuration } from "#lib/base/index.ts";

export const dayMs = 86_400_000;

/** With `--data-dir`, uses the admin kubeconfig in that directory unless `--kubeconfig` is given. */
export function adminConnectionOptions(options: ConnectionOptions): ConnectionOptions {
  const { dataDir, kubeconfig = dataDir === undefined ? undefined : dataPaths(resolve(dataDir)).kubeconfig } = options;
  return kubeconfig === undefined ? options : { ...options, kubeconfig };
}

const steps = {
  trust: "all nodes are adding the new CA to their trust bundles",
  sign: "the new CA is signing all nodes' certificates",
  serve: "the API servers present certificates from the new CA",
  remove: "the old CA is being removed",
};

export function describeRotation(of: CertificateList["replacements"][number]): string {
  const { authority, step, overlapEnds, waitingFor, without } = of;
  const until = overlapEnds === "" ? "" : `; the old CA stays trusted until ${overlapEnds}`;
  const nodes = waitingFor.length === 0 ? "" : `; waiting for ${waitingFor.join(", ")}`;
  const others = without.length === 0 ? "" : `; without ${without.join(", ")}`;
  return `${authority} is being replaced: ${steps[step]}${until}${nodes}${others}`;
}

/** Parses whole days, `30d`, or a duration. */
export function parseDays(text: string): number {
  const [, days] = /^(\d{1,5})d$/.exec(text) ?? [];
  const ms = days === undefined ? parseDuration(text) : Number(days) * dayMs;
  if (ms === undefined || ms < 0) throw new UsageError(`${JSON.stringify(text)} is not a duration such as 30d or 36h`);
  return ms;
}

export const nodeCertificatesPath = "/kubun/v1/certificates/nodes";
