/** Attacks by an unprivileged user on a node. Imports nothing from the repository, which that user cannot read. */
import { accessSync, closeSync, constants, lstatSync, openSync, readdirSync, readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";

/** Attack targets on the node. */
export interface NodeAttackTargets {
  /** Any user can enter this directory. */
  readonly dataDirectory: string;
  readonly podLogsDir: string;
  readonly agentPid: number;
  readonly controlGroup: string;
  /** A process in a container. */
  readonly containerPid: number;
  /** A process in a `hostUsers: false` pod whose container runs with the attacker's UID. */
  readonly namesakePid: number;
  /** A value in the container's environment and in one of its files. */
  readonly secret: string;
  readonly nodeAddress: string;
  readonly nodePort: number;
}

/** `attack` returns what the user gained, or throws. The test compares that text, or the error code, with `refusal`. */
export type UserAttack = readonly [what: string, attack: (targets: NodeAttackTargets) => unknown, refusal: string];

const refused = "EACCES";
const nothing = "";

const files: readonly UserAttack[] = [
  ["reads the administrator's kubeconfig", ({ dataDirectory }) => read(dataDirectory, "admin.kubeconfig"), refused],
  ["reads a CA key", ({ dataDirectory }) => read(dataDirectory, "pki/ca.key"), refused],
  ["reads the keys that encrypt Secrets", ({ dataDirectory }) => read(dataDirectory, "encryption.keys"), refused],
  ["reads any file of the node", ({ dataDirectory }) => find(dataDirectory, constants.R_OK), nothing],
  ["changes any file of the node", ({ dataDirectory }) => find(dataDirectory, constants.W_OK), nothing],
  ["reads the logs of containers", ({ podLogsDir }) => find(podLogsDir, constants.R_OK), nothing],
  ["changes the limits of a pod", ({ controlGroup }) => find(controlGroup, constants.W_OK), nothing],
];

const sockets: readonly UserAttack[] = [
  ["uses the socket that controls the agent", ({ dataDirectory }) => use(join(dataDirectory, "agent.sock")), refused],
  ["uses the socket of the API", ({ dataDirectory }) => use(join(dataDirectory, "api.sock")), refused],
  ["uses the sockets of containers", () => readdirSync("/run/kubun"), refused],
];

/** No permission protects these, so they must fail for root too. */
const unprotected: readonly UserAttack[] = [
  [
    "uses an abstract socket",
    () => namesOfSockets().filter((name) => name.startsWith("@") && /kub|agent/.test(name)),
    nothing,
  ],
  ["takes the API's connections", () => listen("127.0.0.1", 6443), "EADDRINUSE"],
  ["takes the kubelet's connections", ({ nodeAddress }) => listen(nodeAddress, 10250), "EADDRINUSE"],
  ["takes the connections of a Service's node port", takeNodePort, "hello"],
  [
    "finds a Secret in the list of processes",
    ({ secret }) => commandLines().filter((line) => line.includes(secret)),
    nothing,
  ],
];

/** Signal 0 needs the same permission as any other, and lets root try the attack as a control. */
const processes: readonly UserAttack[] = [
  ["reads the agent's environment", ({ agentPid }) => read(`/proc/${agentPid}/environ`), refused],
  ["reads the agent's memory", ({ agentPid }) => closeSync(openSync(`/proc/${agentPid}/mem`, "r")), refused],
  ["reaches files through the agent's process", ({ agentPid }) => readdirSync(`/proc/${agentPid}/cwd/`), refused],
  ["reads what the agent has open", ({ agentPid }) => readdirSync(`/proc/${agentPid}/fd`), refused],
  ["kills the agent", ({ agentPid }) => process.kill(agentPid, 0), "EPERM"],
  ["reads a container's environment", ({ containerPid }) => read(`/proc/${containerPid}/environ`), refused],
  ["reaches a container's files", ({ containerPid }) => readdirSync(`/proc/${containerPid}/root/`), refused],
  ["reads a same-UID container's environment", ({ namesakePid }) => read(`/proc/${namesakePid}/environ`), refused],
  ["kills a container with its UID", ({ namesakePid }) => process.kill(namesakePid, 0), "EPERM"],
  ["kills a container", ({ containerPid }) => process.kill(containerPid, 0), "EPERM"],
];

export const userAttacks = { files, sockets, processes, unprotected } as const;

const read = (...path: readonly string[]): string => readFileSync(join(...path), "latin1");

/** Returns the files under `path` to which this user has `access`. Skips symlinks. */
function find(path: string, access: number): readonly string[] {
  const info = lstatSync(path, { throwIfNoEntry: false });
  if (!info || info.isSymbolicLink()) return [];
  if (!info.isDirectory()) return isAllowed(path, access) ? [path] : [];
  const own = access === constants.W_OK && isAllowed(path, access) ? [path] : [];
  const names = isAllowed(path, constants.R_OK | constants.X_OK) ? readdirSync(path) : [];
  return [...own, ...names.flatMap((name) => find(join(path, name), access))];
}

function isAllowed(path: string, access: number): boolean {
  try {
    accessSync(path, access);
    return true;
  } catch {
    return false;
  }
}

function use(path: string): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const socket = connect(path, () => resolve("connected"));
  socket.on("error", reject);
  return promise.finally(() => socket.destroy());
}

const namesOfSockets = (): readonly string[] =>
  read("/proc/net/unix")
    .split("\n")
    .flatMap((line) => line.trim().split(/\s+/)[7] ?? []);

async function listen(hostname: string, port: number): Promise<string> {
  await using _ = Bun.serve({ hostname, port, reusePort: true, fetch: () => new Response("stolen") });
  return "listens";
}

/** The proxy uses packet rules, and does not bind the port. */
async function takeNodePort({ nodePort }: NodeAttackTargets): Promise<string> {
  await using _ = Bun.serve({ hostname: "0.0.0.0", port: nodePort, fetch: () => new Response("stolen") });
  const answer = await fetch(`http://127.0.0.1:${nodePort}/`);
  return ((await answer.json()) as { readonly message: string }).message;
}

const commandLines = (): readonly string[] =>
  readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name) && name !== String(process.pid))
    .flatMap((pid) => (isAllowed(`/proc/${pid}/cmdline`, constants.R_OK) ? read(`/proc/${pid}/cmdline`) : []));

if (import.meta.main) {
  const { what, targets } = JSON.parse(process.argv.at(-1)!) as {
    readonly what: string;
    readonly targets: NodeAttackTargets;
  };
  const [, attack] = Object.values(userAttacks)
    .flat()
    .find(([each]) => each === what)!;
  try {
    process.stdout.write(String(await attack(targets)));
  } catch (error) {
    const { code, message } = error as { readonly code?: string; readonly message: string };
    process.stdout.write(code ?? message);
  }
  process.exit(0);
}
