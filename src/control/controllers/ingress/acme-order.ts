/** One order at an ACME server. Any node may be asked, so the nodes learn at the IngressClass `kubun` how to answer. */
import { resourceReferences } from "../../../api/client/index.ts";
import { ownClassName } from "../../../api/routing/index.ts";
import type { Challenge } from "../../../lib/acme/index.ts";
import { sleep } from "../../../lib/base/index.ts";
import type { ControllerContext } from "../controller.ts";
import { keepSecret } from "./certificate-secrets.ts";
import {
  type AcmeSettings,
  annotations,
  type HostCertificateIssuer,
  type IssuedCertificate,
} from "./host-certificates.ts";

const accountName = "kubun-acme-account";
/** For all nodes to see an annotation and to make a certificate. Nodes do not report that. */
const spreadMs = 3_000;

export interface Order {
  readonly issuer: HostCertificateIssuer;
  readonly acme: AcmeSettings;
  readonly hosts: readonly string[];
  readonly challenge: Challenge["type"];
}

/** Rejects with what the ACME server says. Orders must not overlap. */
export async function orderCertificate(
  { client, world }: Pick<ControllerContext, "client" | "world">,
  { issuer, acme, hosts, challenge }: Order,
): Promise<IssuedCertificate> {
  const { ingressClasses } = resourceReferences;
  const annotate = (name: string, value: string | null) =>
    client.patch(
      ingressClasses,
      { name: ownClassName },
      { metadata: { annotations: { [name]: value } } },
      { type: "merge" },
    );
  const publish = async (name: string, value: string): Promise<void> => {
    await annotate(name, value);
    await sleep(world.clock, spreadMs);
  };
  const { data } = await keepSecret(client, accountName, async () => ({ key: await issuer.createAccount() }));
  const account = atob(data!["key"]!);
  const thumbprint = await issuer.thumbprint(account);
  if (thumbprint !== acme.thumbprint) await publish(annotations.thumbprint, thumbprint);
  if (challenge === "http-01") return issuer.order(acme, account, hosts, { type: challenge });
  const prepare = (host: string, token: string) => publish(annotations.challenge, `${host}=${token}`);
  try {
    return await issuer.order(acme, account, hosts, { type: challenge, prepare });
  } finally {
    // A certificate that is signed already must not be lost. The next order replaces an annotation that stays.
    await annotate(annotations.challenge, null).catch(() => undefined);
  }
}
