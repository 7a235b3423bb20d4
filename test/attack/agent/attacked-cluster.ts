/**
 * Harness for attacks on the compiled agent. It runs another tenant's requests concurrently, and checks the audit log.
 */
import { expect } from "bun:test";
import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Pod } from "#api/types/core.v1.ts";
import type { Cluster } from "../../e2e/harness.ts";
import { ask } from "../../e2e/node-inspection.ts";
import type { LoggedEvent } from "../../integration/apiserver/audit-harness.ts";
import { eventually } from "../../support/eventually.ts";
import { expectAuditEvent, type SentRequest } from "../audit-event.ts";
import type { ExpectedRejection } from "../refusal.ts";
import { OtherTenant } from "../tenant.ts";

export const victimNamespace = "victim";

export interface UserRequest {
  readonly method?: string;
  readonly body?: unknown;
  readonly contentType?: string;
}

/** Sends a request with one user's token. */
export type SendAsUser = (path: string, request?: UserRequest) => Promise<Response>;

export class AttackedCluster {
  readonly #node: Cluster;
  readonly #requests = new WeakMap<Response, SentRequest>();
  /** Restart counts of the other tenant's pods, by UID. */
  readonly #pods = new Map<string, number>();
  #bystander!: SendAsUser;
  #tenant!: OtherTenant;

  private constructor(node: Cluster) {
    this.#node = node;
  }

  /** Creates the other tenant and its pod. `node` must be a running server. */
  static async of(node: Cluster): Promise<AttackedCluster> {
    const cluster = new AttackedCluster(node);
    const bystander = await cluster.createUser(victimNamespace);
    cluster.#bystander = bystander;
    cluster.#tenant = new OtherTenant(
      {
        threadMs: () => threadCpuMs(node.agent!.pid),
        async send(method, path, body) {
          const answer = await bystander(path, { method, body, contentType: "application/merge-patch+json" });
          return { code: answer.status, text: await answer.text() };
        },
      },
      victimNamespace,
    );
    await node.must(["-n", victimNamespace, "create", "configmap", "counter", "--from-literal=count=0"]);
    await node.must(["-n", victimNamespace, "run", "web", "--image=web"]);
    await node.must(["-n", victimNamespace, "wait", "pod/web", "--for=condition=PodScheduled"]);
    await cluster.#expectAllPods();
    return cluster;
  }

  /** Creates a user with `role` in a new namespace. */
  async createUser(namespace: string, role = "edit"): Promise<SendAsUser> {
    const { must } = this.#node;
    const kubectl = must.bind(this.#node);
    await kubectl(["create", "namespace", namespace]);
    await kubectl(["-n", namespace, "create", "serviceaccount", "user"]);
    const account = `--serviceaccount=${namespace}:user`;
    await kubectl(["-n", namespace, "create", "rolebinding", "user", `--clusterrole=${role}`, account]);
    const token = (await kubectl(["-n", namespace, "create", "token", "user"])).trim();
    const send: SendAsUser = (path, { method = "GET", body, contentType = "application/json" } = {}) =>
      this.fetch(path, {
        method,
        headers: { authorization: `Bearer ${token}`, ...(body === undefined ? {} : { "content-type": contentType }) },
        ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      });
    // A controller aggregates the role's rules.
    await eventually(`${namespace} has its rights`, async () => {
      return (await send(`/api/v1/namespaces/${namespace}/configmaps`)).ok;
    });
    return send;
  }

  /** Sends a request to this server, and verifies its certificate. */
  async fetch(path: string, options: BunFetchRequestInit = {}): Promise<Response> {
    const ca = readFileSync(join(this.#node.dataDirectory, "pki/ca.crt"), "utf8");
    const url = `https://${this.#node.bind}:6443${path}`;
    const answer = await fetch(url, { ...options, tls: { ca, ...options.tls } });
    this.#requests.set(answer, { user: userOf(options), method: options.method ?? "GET", path });
    return answer;
  }

  /**
   * Runs `attack` while the other tenant sends requests. Fails if one of those fails, is lost or waits too long, or if
   * one of the tenant's pods disappears or restarts.
   */
  async besides<T>(attack: () => Promise<T>): Promise<T> {
    const result = await this.#tenant.besides(attack);
    await this.#expectAllPods();
    return result;
  }

  /** See OtherTenant. */
  isServed(): Promise<void> {
    return this.#tenant.isServed();
  }

  /** Prints the row for the README's table. */
  report(role: string): void {
    console.log(this.#tenant.report(role));
  }

  /** Sends a request while the other tenant is active, and checks that it is refused for this reason, and audited. */
  async refuses([code, reason]: ExpectedRejection, request: () => Promise<Response>): Promise<void> {
    const answer = await this.besides(request);
    const { message } = (await answer.json()) as { readonly message?: string };
    expect([answer.status, message]).toEqual([code, expect.stringContaining(reason)]);
    const sent = this.#requests.get(answer)!;
    const event = await this.eventOf(answer.headers.get("audit-id")!);
    expectAuditEvent(event, sent, code);
  }

  /** The control of a refusal: checks that the request succeeds for the administrator. */
  async acceptsFromAdministrator(path: string, { method = "GET", body }: UserRequest = {}): Promise<void> {
    const answer = await ask(this.#node, method, path, body);
    expect(answer.code, `the control failed: ${answer.body?.message}`).toBeWithin(200, 300);
  }

  /** Returns the request's audit event for the last stage. */
  eventOf(id: string): Promise<LoggedEvent> {
    return eventually("the audit log has the request", async () =>
      this.auditEvents().findLast(({ auditID }) => auditID === id),
    );
  }

  /** Returns this server's audit events. They are written some time after the response. */
  auditEvents(): readonly LoggedEvent[] {
    const path = join(this.#node.dataDirectory, "audit/audit.log");
    const lines = existsSync(path) ? readFileSync(path, "utf8").split("\n") : [];
    // The last line may be incomplete.
    return lines.slice(0, -1).map((line) => JSON.parse(line) as LoggedEvent);
  }

  async #expectAllPods(): Promise<void> {
    const answer = await this.#bystander(`/api/v1/namespaces/${victimNamespace}/pods`);
    const { items } = (await answer.json()) as { readonly items: readonly Pod[] };
    const pods = items
      .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
      .map(({ metadata, status }) => {
        const restarts = (status?.containerStatuses ?? []).map(({ restartCount }) => restartCount);
        return [metadata.uid, restarts.reduce((sum, each) => sum + each, 0)] as const;
      });
    for (const [uid, restarts] of pods) if (!this.#pods.has(uid)) this.#pods.set(uid, restarts);
    expect(new Map(pods)).toEqual(this.#pods);
  }
}

/** Returns the user that a request's credentials identify. */
function userOf({ headers, tls }: BunFetchRequestInit): string {
  const [, claims] = /^Bearer eyJ[^.]+\.([^.]+)\./.exec(new Headers(headers).get("authorization") ?? "") ?? [];
  if (claims !== undefined) return (JSON.parse(Buffer.from(claims, "base64url").toString()) as { sub: string }).sub;
  const subject = tls?.cert === undefined ? "" : new X509Certificate(tls.cert as string).subject;
  return /^CN=(.*)$/m.exec(subject)?.[1] ?? "system:anonymous";
}

/** Returns the CPU time of a process's main thread, which serves the API. */
function threadCpuMs(pid: number): number {
  return Number(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8").split(" ")[0]) / 1e6;
}
