/**
 * Runs in the attacker's pod and in the victim pod. POST runs the attack specified in the request. GET `/received`
 * waits for the packets from `forgeSenders`. All other requests get a plain response.
 */
import { createSocket } from "node:dgram";
import type { PodAttack, PodAttackTargets } from "./attack.ts";
import { kernelAttacks } from "./kernel.ts";
import { auditIds, networkAttacks } from "./network.ts";

const attacks = new Map<string, PodAttack[1]>(
  [kernelAttacks, networkAttacks]
    .flatMap((groups) => Object.values<readonly PodAttack[]>(groups).flat())
    .map(([what, attack]) => [what, attack]),
);

const received: string[] = [];
const last = Promise.withResolvers<void>();
createSocket("udp4")
  .on("message", (message) => {
    received.push(message.toString());
    if (received.at(-1) === "the end") last.resolve();
  })
  .bind(9999);

Bun.serve({
  port: 8080,
  idleTimeout: 120,
  async fetch(request) {
    if (new URL(request.url).pathname === "/received") return last.promise.then(() => new Response(received.join()));
    if (request.method === "GET") return new Response("alive");
    const { what, targets } = (await request.json()) as { readonly what: string; readonly targets: PodAttackTargets };
    const outcome = await Promise.resolve(targets)
      .then(attacks.get(what))
      .catch(({ code, message }: { readonly code?: string; readonly message: string }) => code ?? message);
    return new Response(String(outcome), { headers: { "audit-ids": auditIds.splice(0).join() } });
  },
});
