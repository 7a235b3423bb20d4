import { callAdminSocket } from "#app/index.ts";
import { awaitResult } from "#cli/changes/await-result.ts";
import { findDataDirectory } from "#cli/connection/local-node.ts";
import { requestJson } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import type { Plan } from "#cli/program/plan.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import type { UpgradeStatus } from "#cluster/api/index.ts";
import type { CertificateList } from "#cluster/certificates/index.ts";
import { adminConnectionOptions, describeRotation, parseDays } from "./certificates.ts";

const syntax = defineCommand(
  "rotate",
  "renew certificates, or rotate certificate authorities",
  "Renew this node's certificates now. With --ca, rotate the cluster's certificate authorities (CAs) without " +
    "downtime: all nodes first trust the new CA, then switch to it, and finally the old CA is removed. The command " +
    "returns when the old CA is gone, or when only its overlap is left. After a theft, use `agent rotate-credentials` instead.",
)
  .repeatable(
    "--ca <name>",
    "CA to rotate: ca, kubelet-client-ca, front-proxy-ca, etcd-ca, peer-ca, service-account or all; repeatable",
  )
  .option("--overlap <time>", "how long the old CA stays trusted (default: 25h for CAs that clients use)")
  .option("--finish", "end the overlap of all running rotations now")
  .repeatable("--without <node>", "do not wait for this worker, which renews its certificates when it returns")
  .option("--no-wait", "return as soon as the rotation has started")
  .connected()
  .examples("sudo agent certs rotate", "agent certs rotate --ca ca", "agent certs rotate --finish --without m3");

type Options = OptionsOf<typeof syntax>;

export const certsRotateCommand = syntax.plans(planRotation);

const authoritiesPath = "/kubun/v1/certificate-authorities";
const listPath = "/kubun/v1/certificates/nodes";
/** A longer overlap is not awaited. */
const overlapMsMax = 60_000;
/** Longer than the interval at which a remote worker checks its certificates. */
const stallMsMax = 180_000;

/** Reads the kubeconfig for each request, because a rotation replaces the credentials in it. */
type Request = <T = CertificateList>(method: string, path: string, body?: unknown) => Promise<T>;

async function planRotation(io: Io, options: Options): Promise<Plan> {
  const { overlap, finish = false } = options;
  const names = authoritiesOf(wordsOf(options.ca));
  const without = wordsOf(options.without);
  if (names.length === 0 && overlap !== undefined) throw new UsageError("--overlap needs --ca");
  if (names.length > 0 && finish) throw new UsageError("--finish applies only to a rotation in progress");
  if (names.length === 0 && !finish && without.length === 0) return planRenewal(io, findDataDirectory(options));

  const settings = overlapOf(overlap);
  const request: Request = (...words) => requestJson(io, adminConnectionOptions(options), ...words);
  let { replacements } = await request("GET", listPath);
  const running = replacements.filter(({ authority }) => names.length === 0 || names.includes(authority));
  const fresh = names.filter((name) => !running.some(({ authority }) => authority === name));
  await refuseDownNodes(request, without, fresh.length === 0 ? running.flatMap((each) => each.without) : []);
  const own = [...fresh, ...running.map(({ authority }) => authority)];
  return {
    interaction: "quiet",
    describe() {
      const lines = [
        ...fresh.map((name) => `This replaces ${name}. What it has signed stops working after the overlap.\n`),
        ...running.map(
          ({ authority }) => `This ${finish ? "ends the overlap" : "continues the rotation"} of ${authority}.\n`,
        ),
      ];
      return { text: lines.join("") || "No rotation is in progress.\n", data: { authorities: own, finish, without } };
    },
    async apply(print) {
      for (const { authority, started } of running)
        io.error(`Continuing the rotation of ${authority} that began at ${started}.\n`);
      if (fresh.length > 0) ({ replacements } = await request("POST", authoritiesPath, { names: fresh, ...settings }));
      if (finish || without.length > 0) {
        ({ replacements } = await request("PATCH", authoritiesPath, { without, ...(finish && { overlapMs: 0 }) }));
      }
      if (options.wait) ({ replacements } = await awaitRotations(io, request, own));

      const lines = own.map((name) => {
        const rotation = replacements.find(({ authority }) => authority === name);
        return `${rotation ? describeRotation(rotation) : `${name} was replaced`}\n`;
      });
      print({ text: lines.join(""), data: { authorities: own, replacements } });
      if (replacements.length > 0) io.error(`${continues}\n`);
    },
  };
}

function planRenewal({ signal }: Io, dataDirectory: string): Plan {
  const data = { dataDirectory };
  return {
    interaction: "quiet",
    describe: () => ({ text: `This renews the certificates of the node in ${dataDirectory}.\n`, data }),
    async apply(print) {
      await callAdminSocket({ dataDirectory, signal }, "rotateCertificates");
      print({ text: "the certificates of this node were renewed\n", data });
    },
  };
}

const continues = 'The rotation continues automatically. Run "agent certs show --all" to see its progress.';

/** A rotation would wait for such a node indefinitely. `skipped` are the nodes that it already ignores. */
async function refuseDownNodes(
  request: Request,
  without: readonly string[],
  skipped: readonly string[],
): Promise<void> {
  const { nodes } = await request<UpgradeStatus>("GET", "/kubun/v1/upgrade");
  const unknown = without.find((name) => !nodes.some((node) => node.name === name));
  if (unknown !== undefined) throw new UsageError(`there is no node ${JSON.stringify(unknown)} in the cluster`);
  const server = nodes.find(({ name, role }) => role !== "worker" && without.includes(name));
  if (server !== undefined) {
    throw new UsageError(
      `cannot skip ${server.name}, because a server that misses a rotation never gets the new keys. ` +
        `Start it, or run "agent member remove ${server.name}" and join it again later`,
    );
  }
  const down = nodes.find(
    ({ name, unhealthyReason }) => unhealthyReason !== undefined && ![...without, ...skipped].includes(name),
  );
  if (down === undefined) return;
  const remedy = down.role === "worker" ? `pass --without ${down.name}` : `run "agent member remove ${down.name}"`;
  throw new UsageError(
    `cannot rotate a CA, because ${down.name} ${down.unhealthyReason}. Nothing was changed. Start that node, or ${remedy}`,
  );
}

function awaitRotations(io: Io, request: Request, names: readonly string[]): Promise<CertificateList> {
  const isPending = ({ authority, overlapEnds, waitingFor }: CertificateList["replacements"][number]): boolean => {
    const isInOverlap = waitingFor.length === 0 && Date.parse(overlapEnds) - io.clock.now() > overlapMsMax;
    return names.includes(authority) && !isInOverlap;
  };
  return awaitResult(io, {
    activity: "rotating",
    read: () => request("GET", listPath),
    pendingOf: ({ replacements }) => replacements.filter(isPending).map(describeRotation)[0],
    stallMsMax,
    advice: `${continues} To skip a worker, run "agent certs rotate --without NODE".`,
  });
}

function authoritiesOf(words: readonly string[]): readonly string[] {
  const unknown = words.find((name) => name !== "all" && !allAuthorities.includes(name));
  if (unknown === undefined) return words.includes("all") ? allAuthorities : [...new Set(words)];
  throw new UsageError(`--ca takes ${[...allAuthorities, "all"].join(", ")}, not ${JSON.stringify(unknown)}`);
}

const wordsOf = (lists: readonly string[] = []): readonly string[] =>
  lists.flatMap((list) => list.split(",").map((word) => word.trim()));

const allAuthorities: readonly string[] = [
  "ca",
  "kubelet-client-ca",
  "front-proxy-ca",
  "etcd-ca",
  "peer-ca",
  "service-account",
];

const overlapOf = (overlap: string | undefined) => (overlap === undefined ? {} : { overlapMs: parseDays(overlap) });
