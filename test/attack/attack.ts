/** Defines the rows of the attack tables, and runs them. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { UserInfo } from "#apiserver/index.ts";
import { admin, type TestResponse } from "../integration/apiserver/harness.ts";
import {
  type Actor,
  actors,
  type AttackedServer,
  victimNamespace,
  startAttackedServer,
  readTenantObjects,
} from "./api-server.ts";
import type { ExpectedRejection } from "./refusal.ts";

export interface AttackRequest {
  readonly method: string;
  readonly path: string;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

/** An attack is either accepted and harmless, or refused. Each refusal is followed by a control (see `AttackSteps`). */
export type Attack = readonly [
  what: string,
  actor: Actor,
  request: AttackRequest,
  expected: 200 | 201 | ExpectedRejection,
  more?: AttackSteps,
];

export interface AttackSteps {
  /** Setup that runs as the administrator. */
  readonly before?: (api: AttackedServer) => Promise<unknown>;
  /**
   * A refusal proves nothing if the request was broken anyway. By default, the same request must therefore succeed for
   * the administrator. If no user may send it, give its harmless variant here, which must succeed for the attacker.
   */
  readonly control?: AttackRequest;
  /** Additional checks after the attack. */
  readonly after?: (api: AttackedServer, answer: TestResponse) => Promise<unknown>;
}

/**
 * Defines one test per row, all on one API server. Afterwards, the other tenant's objects must be unchanged. `prepare`
 * creates what the attacks need.
 */
export function testAttacks(
  who: string,
  groups: Readonly<Record<string, readonly Attack[]>>,
  prepare?: (api: AttackedServer) => Promise<void>,
): void {
  describe(who, () => {
    let api: AttackedServer;
    let before: unknown;
    beforeAll(async () => {
      api = await startAttackedServer();
      await prepare?.(api);
      before = await readTenantObjects(api, victimNamespace);
    });
    afterAll(async () => {
      console.log(api.tenant.report(who));
      await api[Symbol.asyncDispose]();
    });

    describe.each(Object.entries(groups))("%s", (_, attacks) => {
      test.each(attacks.map((attack) => [attack[0], attack] as const))("does no harm when it %s", (_what, attack) =>
        carryOut(api, attack),
      );
    });

    test("leaves the other tenant's objects unchanged", async () => {
      expect(await readTenantObjects(api, victimNamespace)).toEqual(before);
    });
  });
}

async function carryOut(api: AttackedServer, [, actor, request, expected, more]: Attack): Promise<void> {
  await more?.before?.(api);
  const { method, path, body, headers } = request;
  const answer = await api.tenant.besides(() => api.as(actor, method, path, body, { ...headers }));
  const [code, message] = typeof expected === "number" ? [expected, ""] : expected;
  const text = answer.text.includes(escaped(message)) ? message : answer.text.slice(0, 500);
  expect({ code: answer.code, text }).toEqual({ code, text: message });
  // A 404 for a missing object does not show that the attack was rejected.
  const isMissing = code === 404 && method === "GET";
  if (code >= 400 && !isMissing) api.expectLogged(actor, method, path, answer);
  if (code >= 400) await expectAccepted(api, more?.control ? actors[actor] : admin, more?.control ?? request);
  await more?.after?.(api, answer);
}

/** Writes are dry runs, so that a control does not carry out the attack. */
async function expectAccepted(api: AttackedServer, user: UserInfo | null, request: AttackRequest): Promise<void> {
  const { method, path, body, headers } = request;
  if (/[/?]watch\b/.test(path)) {
    const watch = await api.watch(path, { user, headers });
    watch.close();
    expect(watch.response.status, "the control").toBe(200);
    return;
  }
  const dryRun = method === "GET" || method === "HEAD" ? "" : `${path.includes("?") ? "&" : "?"}dryRun=All`;
  const { code, text } = await api.call(method, path + dryRun, body, { user, headers });
  expect(code, `the control failed: ${text.slice(0, 500)}`).toBeWithin(200, 300);
}

/** Returns a `before` step that creates an object as the administrator. */
export const createAsAdminStep =
  (path: string, object: object) =>
  async (api: AttackedServer): Promise<void> => {
    const { code, text } = await api.call("POST", path, object);
    expect(code, text).toBe(201);
  };

/** Escapes `text` as in a JSON string. */
const escaped = (text: string): string => JSON.stringify(text).slice(1, -1);

/** The headers of a WebSocket handshake. */
export const webSocketUpgradeHeaders = { connection: "upgrade", upgrade: "websocket" };

export const get = (path: string, headers?: AttackRequest["headers"]): AttackRequest => ({
  method: "GET",
  path,
  ...(headers ? { headers } : {}),
});
export const post = (path: string, body: unknown, headers?: AttackRequest["headers"]): AttackRequest => ({
  method: "POST",
  path,
  body,
  ...(headers ? { headers } : {}),
});
export const put = (path: string, body: unknown): AttackRequest => ({ method: "PUT", path, body });
export const remove = (path: string, body?: unknown): AttackRequest => ({ method: "DELETE", path, body });
export const patch = (path: string, body: unknown, type = "merge-patch+json"): AttackRequest => ({
  method: "PATCH",
  path,
  body,
  headers: { "content-type": `application/${type}` },
});
