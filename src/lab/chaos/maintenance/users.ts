/** The kubeconfigs that a maintenance run has issued, and whether each should still work. */
import { assertInvariant } from "#lab/sim/index.ts";
import type { Agent } from "../agent.ts";

interface Kubeconfig {
  readonly name: string;
  readonly tls: { readonly cert: string; readonly key: string };
  isRevoked: boolean;
}

export class Users {
  readonly #kubeconfigs: Kubeconfig[] = [];

  /** The users who have a working kubeconfig. */
  get names(): readonly string[] {
    return this.#kubeconfigs.filter(({ isRevoked }) => !isRevoked).map(({ name }) => name);
  }

  add(name: string, kubeconfig: string): void {
    const field = (key: string) => atob(new RegExp(`client-${key}-data: (\\S+)`).exec(kubeconfig)![1]!);
    this.#kubeconfigs.push({ name, tls: { cert: field("certificate"), key: field("key") }, isRevoked: false });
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
