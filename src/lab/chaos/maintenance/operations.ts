/** The administrator's commands, and the state that each of them promises when it exits with 0. */
import { appendFileSync, copyFileSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { assertInvariant, type SeededRandom } from "#lab/sim/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { isProcessAlive } from "#lib/linux/io.ts";
import type { Agent } from "../agent.ts";
import { findProcessesOf } from "../machine-processes.ts";
import type { ClusterState, CommandResult, MaintenanceCluster } from "./fleet.ts";
import type { LedgerWorkload, RowRange } from "./ledger.ts";
import type { Users } from "./users.ts";

export interface MaintenanceOperation {
  readonly name: string;
  /** Relative frequency. */
  readonly weight: number;
  /** Returns undefined if the operation makes no sense in this state. */
  readonly draw: (context: OperationContext) => MaintenanceStep | undefined | Promise<MaintenanceStep | undefined>;
}

export interface OperationContext {
  readonly fleet: MaintenanceCluster;
  readonly ledger: LedgerWorkload;
  readonly users: Users;
  readonly random: SeededRandom;
  /** The state of the healthy cluster before the step. */
  readonly state: ClusterState;
  /** Two random members, which may be the same. */
  readonly here: Agent;
  readonly target: Agent;
  readonly directory: string;
  /** The backups that have reported success, by name. */
  readonly backups: Map<string, RowRange>;
}

export interface MaintenanceStep {
  readonly title: string;
  /** The machine on which the command runs. */
  readonly on: Agent;
  /** `signal` kills the command. */
  readonly run: (signal: AbortSignal) => Promise<CommandResult>;
  /** The command must fail, even on a healthy cluster. */
  readonly isImpossible?: boolean;
  /** The step takes a node down, so it is not combined with another node's failure. */
  readonly isOutage?: boolean;
  /** Throws unless the first state observed after a success is the promised one. */
  readonly verify: (state: ClusterState) => unknown;
  /** What the administrator does next, whether or not the command has succeeded. */
  readonly followUp?: () => Promise<unknown>;
}

export const maintenanceOperations: readonly MaintenanceOperation[] = [
  { name: "join", weight: 3, draw: joinNode },
  { name: "leave", weight: 4, draw: leave },
  { name: "remove", weight: 2, draw: removeLostNode },
  { name: "promote", weight: 3, draw: (context) => changeRole(context, "promote") },
  { name: "demote", weight: 2, draw: (context) => changeRole(context, "demote") },
  { name: "drain", weight: 2, draw: drain },
  { name: "shutdown", weight: 2, draw: shutDown },
  { name: "move", weight: 2, draw: moveVolume },
  { name: "backup", weight: 2, draw: backUp },
  { name: "restore", weight: 4, draw: restore },
  { name: "renew", weight: 1, draw: renewCertificates },
  { name: "rotate", weight: 1, draw: rotateCa },
  { name: "upgrade", weight: 1, draw: upgrade },
  { name: "add-user", weight: 2, draw: addUser },
  { name: "revoke-user", weight: 3, draw: revokeUser },
  { name: "rotate-credentials", weight: 1, draw: rotateCredentials },
];

function commandStep(
  fleet: MaintenanceCluster,
  on: Agent,
  words: readonly string[],
): Pick<MaintenanceStep, "title" | "on" | "run"> {
  return { title: `agent ${words.join(" ")}`, on, run: (signal) => fleet.command(on, words, signal) };
}

const isMember = ({ members }: ClusterState, { name }: Agent): boolean => members.some((each) => each.name === name);

/** No other server is willing to vote. */
const isIndispensable = ({ members }: ClusterState, { name }: Agent): boolean =>
  members.every((each) => each.name === name || each.requestedRole === "learner");

async function joinNode({ fleet, here }: OperationContext): Promise<MaintenanceStep | undefined> {
  const agent = fleet.machines.find((each) => !fleet.members.has(each));
  if (agent === undefined) return undefined;
  const peer = { peer: here.machine.address, token: await here.createToken() };
  fleet.installRelease(agent);
  agent.powerOn();
  return {
    title: `agent join of ${agent.name}`,
    on: here,
    async run(signal) {
      const kill = () => void agent.signal("SIGKILL");
      signal.addEventListener("abort", kill);
      try {
        await agent.start(peer);
        fleet.members.add(agent);
        return { isSuccess: true, output: "" };
      } catch (error) {
        await agent.signal("SIGKILL");
        return { isSuccess: false, output: errorMessage(error) };
      } finally {
        signal.removeEventListener("abort", kill);
      }
    },
    verify: (state) => assertInvariant(isMember(state, agent), () => `${agent.name} is not a member`),
  };
}

function leave({ fleet, state: before, target }: OperationContext): MaintenanceStep {
  const step = commandStep(fleet, target, ["leave", "--yes", "--timeout", "30s", "--data-dir", target.dataDirectory]);
  return {
    ...step,
    title: "agent leave",
    isImpossible: isIndispensable(before, target),
    async run(signal) {
      let result = await step.run(signal);
      // Follow the remedy for backups that exist only on this node. The cluster may start a replacement backup at any
      // time, so the names come from the refusal, and the next attempt may be refused too.
      for (let retries = 0; retries < 2 && !result.isSuccess; retries++) {
        const names = result.output.match(/(?<=only copy of data in the backup )[\w-]+/g);
        if (names === null || fleet.running.length < fleet.members.size) break;
        for (const name of names) await fleet.command(target, ["backup", "delete", name, "--yes"], signal);
        result = await step.run(signal);
      }
      if (result.isSuccess) await fleet.erase(target);
      return result;
    },
    verify(state) {
      const names = [...state.members, ...state.nodes].map(({ name }) => name);
      const remains = [...names, ...state.pods.map(({ node }) => node), state.volumeNode].includes(target.name);
      assertInvariant(!remains, () => `the cluster still refers to ${target.name}`);
    },
    followUp: () => confirmWipe(fleet),
  };
}

/** The run erases every machine that is no longer a member. */
const confirmWipe = (fleet: MaintenanceCluster): Promise<void> =>
  fleet.eventually("the advice cannot be dismissed", 60_000, () =>
    fleet.must(fleet.running[0]!, ["rotate-credentials", "--dismiss"]),
  );

/** Destroys a machine, and then runs the command that `agent status` prints as the remedy. */
async function removeLostNode({
  fleet,
  state: before,
  here,
  target,
}: OperationContext): Promise<MaintenanceStep | undefined> {
  const keepsQuorum = !before.voters.includes(target.name) || before.voters.length > 1;
  if (here === target || !keepsQuorum || before.volumeNode === target.name) return undefined;
  await fleet.erase(target);
  const step = commandStep(fleet, here, ["member", "remove", target.name]);
  await fleet.eventually(`the status does not suggest "${step.title}"`, 60_000, async () => {
    const problems = (await fleet.problems(here)).flatMap((root) => [root, ...(root.consequences ?? [])]);
    assertInvariant(
      problems.some(({ remedy }) => remedy.includes(`"${step.title}"`)),
      () => JSON.stringify(problems),
    );
  });
  return {
    ...step,
    isOutage: true,
    verify: (state) => assertInvariant(!isMember(state, target), () => `${target.name} is still a member`),
    followUp: () => fleet.must(here, ["delete", "node", target.name]).then(() => confirmWipe(fleet)),
  };
}

function changeRole({ fleet, state, here, target }: OperationContext, verb: "promote" | "demote"): MaintenanceStep {
  return {
    ...commandStep(fleet, here, ["member", verb, target.name]),
    isImpossible: verb === "demote" && isIndispensable(state, target),
    verify: ({ voters }) =>
      assertInvariant(
        voters.includes(target.name) === (verb === "promote"),
        () => `the voters are ${voters.join(", ")}`,
      ),
  };
}

function drain({ fleet, here, target: { name } }: OperationContext): MaintenanceStep {
  return {
    ...commandStep(fleet, here, ["drain", name, "--timeout", "30s"]),
    verify({ nodes, pods, volumeNode }) {
      assertInvariant(
        nodes.some((node) => node.name === name && node.isCordoned),
        () => `${name} is not cordoned`,
      );
      assertInvariant(
        pods.every(({ node }) => node !== name),
        () => `${name} still has pods`,
      );
      assertInvariant(volumeNode !== name || nodes.length === 1, () => `${name} still has the volume`);
    },
    followUp: () => fleet.must(here, ["uncordon", name]),
  };
}

/** `agent stop` does what a shutdown under systemd does. The machine then loses power, and boots again. */
function shutDown({ fleet, state: before, target }: OperationContext): MaintenanceStep {
  const step = commandStep(fleet, target, ["stop", "--data-dir", target.dataDirectory]);
  const containers = findProcessesOf(target, "chaos-pod");
  return {
    ...step,
    title: "agent stop",
    async run(signal) {
      const result = await step.run(signal);
      if (!result.isSuccess) return result;
      assertInvariant(!containers.some(isProcessAlive), () => "containers are still running");
      await target.powerOff();
      await fleet.startMembers();
      return result;
    },
    verify({ members }) {
      const roles = [before.members, members].map((each) =>
        each.map(({ name, requestedRole }) => `${name}=${requestedRole}`).join(),
      );
      assertInvariant(roles[0] === roles[1], () => `the assigned roles changed from ${roles.join(" to ")}`);
    },
  };
}

function moveVolume({ fleet, state, here, target: { name } }: OperationContext): MaintenanceStep | undefined {
  if (state.volumeNode === name) return undefined;
  return {
    ...commandStep(fleet, here, ["volume", "move", "data", "--to", name]),
    verify: ({ volumeNode }) => assertInvariant(volumeNode === name, () => `the volume is on ${volumeNode}`),
  };
}

function backUp({ fleet, ledger, state: before, here, backups }: OperationContext): MaintenanceStep | undefined {
  if (fleet.members.size < 2) return undefined;
  const least = ledger.rows;
  return {
    ...commandStep(fleet, here, ["backup", "create", "--to", "nodes"]),
    verify(state) {
      const created = state.backups.findLast(
        ({ name, isIntact }) => isIntact && before.backups.every((each) => each.name !== name),
      );
      assertInvariant(created !== undefined, () => "there is no new, complete backup");
      // One write may be in flight.
      backups.set(created.name, { least, most: ledger.rows + 1 });
    },
  };
}

async function restore({
  fleet,
  ledger,
  state,
  here,
  backups,
}: OperationContext): Promise<MaintenanceStep | undefined> {
  const backup = state.backups.findLast(({ name, isIntact }) => isIntact && backups.has(name))?.name;
  if (backup === undefined) return undefined;
  const { least, most } = backups.get(backup)!;
  await ledger.pause();
  // Make the volume differ from the backup.
  while (ledger.rows <= most) await ledger.write(here.machine.address);
  return {
    ...commandStep(fleet, here, ["volume", "restore", "data", "--backup", backup, "--yes"]),
    async verify() {
      ledger.rows = least;
      const rows = await fleet.eventually("the restored volume accepts no write", 60_000, () =>
        ledger.write(here.machine.address),
      );
      assertInvariant(rows - 1 <= most, () => `the volume has ${rows - 1} rows, but the backup had at most ${most}`);
    },
  };
}

function renewCertificates({ fleet, here }: OperationContext): MaintenanceStep {
  const before = here.pem("admin.crt");
  return {
    ...commandStep(fleet, here, ["certs", "rotate"]),
    verify: () => assertInvariant(here.pem("admin.crt") !== before, () => "the certificate is unchanged"),
  };
}

function rotateCa({ fleet, users, random, here }: OperationContext): MaintenanceStep {
  const ca = random.pick(["ca", "peer-ca", "kubelet-client-ca"]);
  const old = here.pem(`${ca}.crt`).trim();
  return {
    ...commandStep(fleet, here, ["certs", "rotate", "--ca", ca, "--overlap", "1s"]),
    verify() {
      if (ca === "ca") users.revoke();
      for (const agent of fleet.members)
        assertInvariant(!agent.pem(`${ca}.crt`).includes(old), () => `${agent.name} still trusts the old CA`);
    },
  };
}

/** There are few names, so that revoked names are added again. */
function addUser({ fleet, users, random, here }: OperationContext): MaintenanceStep {
  const name = random.pick(["jane", "ci"]);
  const step = commandStep(fleet, here, ["user", "add", name, "--role", "view"]);
  return {
    ...step,
    async run(signal) {
      const result = await step.run(signal);
      if (result.isSuccess) users.add(name, result.output);
      return result;
    },
    verify: () => users.verify([here]),
  };
}

function revokeUser({ fleet, users, random, here }: OperationContext): MaintenanceStep | undefined {
  if (users.names.length === 0) return undefined;
  const name = random.pick(users.names);
  return {
    ...commandStep(fleet, here, ["user", "revoke", name]),
    verify() {
      users.revoke(name);
      return users.verify(fleet.running);
    },
  };
}

/** The keys of `target` count as stolen. */
function rotateCredentials({ fleet, users, here, target }: OperationContext): MaintenanceStep {
  const names = ["node", "service-account", "ca", "peer-ca", "etcd-ca", "kubelet-client-ca", "front-proxy-ca"];
  const stolen = names.map((name) => ({ file: `${name}.key`, key: target.pem(`${name}.key`) }));
  const kubeconfig = readFileSync(target.kubeconfig, "utf8");
  return {
    ...commandStep(fleet, here, ["rotate-credentials", "--yes"]),
    verify() {
      for (const agent of fleet.members) {
        for (const { file, key } of stolen)
          assertInvariant(!agent.pem(file).includes(key), () => `${agent.name} still has the old ${file}`);
      }
      users.add("the thief", kubeconfig);
      users.revoke();
      return users.verify(fleet.running);
    },
  };
}

/** The new release is the same code with one more byte. */
function upgrade({ fleet, here, directory }: OperationContext): MaintenanceStep {
  const release = join(directory, fleet.release.endsWith("release-a") ? "release-b" : "release-a");
  copyFileSync(fleet.release, release);
  appendFileSync(release, "\n");
  return {
    ...commandStep(fleet, here, ["upgrade", release, "--yes", "--min-healthy-time", "500ms"]),
    title: "agent upgrade",
    verify() {
      fleet.release = release;
      for (const agent of fleet.members)
        assertInvariant(
          statSync(fleet.binaryOf(agent)).size === statSync(release).size,
          () => `${agent.name} has the old binary`,
        );
    },
  };
}
