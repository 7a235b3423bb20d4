/** The kubeconfigs that a maintenance run has issued, and whether each should still work. */
import { X509Certificate } from "node:crypto";
import { assertInvariant } from "#lab/sim/index.ts";
import type { Agent } from "../agent.ts";
import type { MaintenanceCluster, ReportedProblem } from "./fleet.ts";

interface Kubeconfig {
  readonly name: string;
  readonly text: string;
  readonly tls: { readonly cert: string; readonly key: string };
  isRevoked: boolean;
}

/** Returns the short ID that `agent user` prints. */
const idOf = ({ tls }: Kubeconfig): string =>
  new X509Certificate(tls.cert).fingerprint256.replaceAll(":", "").toLowerCase().slice(0, 12);

export class Users {
  readonly #kubeconfigs: Kubeconfig[] = [];

  /** The users who have a working kubeconfig. */
  get names(): readonly string[] {
    return this.#kubeconfigs.filter(({ isRevoked }) => !isRevoked).map(({ name }) => name);
  }

  add(name: string, kubeconfig: string): void {
    const field = (key: string) => atob(new RegExp(`client-${key}-data: (\\S+)`).exec(kubeconfig)![1]!);
    const tls = { cert: field("certificate"), key: field("key") };
    this.#kubeconfigs.push({ name, text: kubeconfig, tls, isRevoked: false });
  }

  /**
   * Carries out the remedy of `KubeconfigWithoutFailover`, whose commands have placeholders. Rejects if the problem names
   * a kubeconfig that can reach two of the members.
   */
  async replaceWithoutFailover(fleet: MaintenanceCluster, agent: Agent, { detail = "" }: ReportedProblem) {
    const run = async (...words: string[]) => {
      const { isSuccess, output } = await fleet.command(agent, ["user", ...words]);
      assertInvariant(isSuccess, () => `the remedy "agent user ${words.join(" ")}" failed: ${output}`);
      return output;
    };
    const hasFailover = ({ text }: Kubeconfig) =>
      [...fleet.members].filter(({ machine }) => text.includes(`//${machine.address}:`)).length >= 2;
    const misjudged = this.#kubeconfigs.find((each) => hasFailover(each) && detail.includes(idOf(each)));
    assertInvariant(misjudged === undefined, () => `a false alarm: ${idOf(misjudged!)} lists several servers`);
    // The problem names only the first few.
    for (const old of this.#kubeconfigs.filter((each) => !each.isRevoked && !hasFailover(each))) {
      this.add(old.name, await run("add", old.name, "--role", "view"));
      await run("revoke", old.name, "--id", idOf(old));
      old.isRevoked = true;
    }
    await this.verify(fleet.running);
  }

  /** Without a name, revokes all users. */
  revoke(name?: string): void {
    for (const each of this.#kubeconfigs) if (name === undefined || each.name === name) each.isRevoked = true;
  }

  /** Rejects unless these servers accept exactly the kubeconfigs that were not revoked. */
  async verify(servers: readonly Agent[]): Promise<void> {
    for (const { name: server, machine } of servers) {
      for (const { name, tls, isRevoked } of this.#kubeconfigs) {
        const request = {
          tls: { ...tls, rejectUnauthorized: false },
          keepalive: false,
          proxy: false,
          signal: AbortSignal.timeout(30_000),
        };
        const { status } = await fetch(`https://${machine.address}:6443/api/v1/pods`, request as BunFetchRequestInit);
        const state = isRevoked ? "revoked" : "valid";
        assertInvariant(
          status === (isRevoked ? 401 : 200),
          () => `${server} answered ${status} to a ${state} kubeconfig of ${name}`,
        );
      }
    }
  }
}
