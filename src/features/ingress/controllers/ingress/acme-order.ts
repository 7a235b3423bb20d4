/**
 * Runs one ACME order. The ACME server may contact any node, so challenge data is published on the IngressClass
 * `kubun`.
 */
import { resourceReferences } from "#api/client/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import type { ControllerContext } from "#control/controllers/public.ts";
import { sleep, type World } from "#lib/base/index.ts";
import type { AcmeChallenge } from "../../acme/index.ts";
import { accountSecretName, getOrCreateSecret, readExternalAccount } from "./certificate-secrets.ts";
import {
  type AcmeSettings,
  certificateAnnotations,
  type ChallengeNode,
  type ChallengeRequest,
  type HostCertificateIssuer,
  type IssuedCertificate,
} from "./host-certificates.ts";

/** Time allowed for all nodes to see an annotation and create a challenge certificate. */
const spreadMsMax = 10_000;
const askAgainMs = 200;

export interface AcmeOrder {
  readonly issuer: HostCertificateIssuer;
  readonly acme: AcmeSettings;
  readonly hosts: readonly string[];
  readonly challenge: AcmeChallenge["type"];
  /** Nodes that the ACME server may contact. */
  readonly nodes: readonly ChallengeNode[];
}

/** Rejects with the ACME server's error. Orders must not overlap. */
export async function orderCertificate(
  { client, world }: Pick<ControllerContext, "client" | "world">,
  order: AcmeOrder,
): Promise<IssuedCertificate> {
  const { issuer, hosts, challenge } = order;
  const acme = { ...order.acme, externalAccount: await readExternalAccount(client) };
  const { ingressClasses } = resourceReferences;
  const annotate = (name: string, value: string | null) =>
    client.patch(
      ingressClasses,
      { name: builtInIngressClassName },
      { metadata: { annotations: { [name]: value } } },
      { type: "merge" },
    );
  const { data } = await getOrCreateSecret(client, accountSecretName, async () => ({
    key: await issuer.createAccount(),
  }));
  const account = atob(data!["key"]!);
  if (challenge === "dns-01") return issuer.order(acme, account, hosts, { type: challenge, publish: issuer.publish });
  const thumbprint = await issuer.thumbprint(account);
  if (thumbprint !== acme.thumbprint) await annotate(certificateAnnotations.thumbprint, thumbprint);
  if (challenge === "http-01") {
    // A node that answers the challenge for one host and token can answer for all hosts and tokens.
    await awaitChallengeSelfCheck(world, order, { type: challenge, host: hosts[0]!, token: "self-check", thumbprint });
    return issuer.order(acme, account, hosts, { type: challenge });
  }
  const prepare = async (host: string, token: string): Promise<void> => {
    await annotate(certificateAnnotations.challenge, `${host}=${token}`);
    await awaitChallengeSelfCheck(world, order, { type: challenge, host, token, thumbprint });
  };
  try {
    return await issuer.order(acme, account, hosts, { type: challenge, prepare });
  } finally {
    // Do not throw, or a certificate that was already issued would be lost. The next order overwrites a leftover
    // annotation.
    await annotate(certificateAnnotations.challenge, null).catch(() => undefined);
  }
}

/**
 * Sends the challenge request to the nodes before the ACME server does, because ACME servers allow few failed
 * validations. The order proceeds even if some nodes never pass, because a firewall may block this server, or the host
 * may not resolve to those nodes.
 */
export async function awaitChallengeSelfCheck(
  { clock, log }: Pick<World, "clock" | "log">,
  { issuer, nodes }: { readonly issuer: Pick<HostCertificateIssuer, "isAnswered"> } & Pick<AcmeOrder, "nodes">,
  probe: ChallengeRequest,
): Promise<void> {
  const endMs = clock.monotonicMs() + spreadMsMax;
  let silent = nodes;
  for (;;) {
    const answers = await Promise.all(silent.map((node) => issuer.isAnswered(node, probe)));
    silent = silent.filter((_, index) => !answers[index]);
    if (silent.length === 0) return;
    if (clock.monotonicMs() >= endMs) break;
    await sleep(clock, askAgainMs);
  }
  const { type, host } = probe;
  const names = silent.map(({ name }) => name);
  log.warn("some nodes failed the ACME self-check; ordering anyway", { type, host, nodes: names });
}
