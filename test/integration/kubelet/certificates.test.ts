/** The projections `podCertificate` and `clusterTrustBundle`. */
import { expect, test } from "bun:test";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { resourceReferences } from "#api/client/index.ts";
import type { PodCertificateRequest } from "#api/types/certificates.v1.ts";
import type { Pod, VolumeProjection } from "#api/types/core.v1.ts";
import { createCa } from "#lib/pki/index.ts";
import { withDeniedCondition, withIssuedCertificate, signerName } from "../../support/pod-signer.ts";
import { testCaCertificate } from "../../support/test-ca.ts";
import { startKubelet, type TestKubelet } from "./harness.ts";
import { isReady } from "./pods.ts";

const { podCertificateRequests, clusterTrustBundles } = resourceReferences;

const createPod = (t: TestKubelet, ...sources: VolumeProjection[]) =>
  t.createPod("p", { volumes: [{ name: "v", projected: { sources } }] });

function fileOf(t: TestKubelet, { metadata }: Pod, name: string): string {
  const files = t.host.volumes.get(`/var/lib/kubelet/pods/${metadata.uid}/volumes/kubernetes.io~projected/v`);
  return new TextDecoder().decode(files?.find(({ path }) => path === name)?.content);
}

/** Waits for a pending request, and issues or denies it. */
async function answer(
  t: TestKubelet,
  how: typeof withIssuedCertificate | typeof withDeniedCondition,
): Promise<PodCertificateRequest> {
  const events = await t.api.watch("/apis/certificates.k8s.io/v1/podcertificaterequests");
  let event = await events.next();
  while (event!.object.status?.conditions) event = await events.next();
  events.close();
  return t.client.update(podCertificateRequests, await how(event!.object, t.world.clock.now()), {
    subresource: "status",
  });
}

test.each(["ED25519", "ECDSAP256", "ECDSAP384", "ECDSAP521", "RSA3072"])(
  "a pod gets a key of type %s and its certificate",
  async (keyType) => {
    await using t = await startKubelet();
    const paths = { credentialBundlePath: "bundle", keyPath: "key", certificateChainPath: "chain" };
    const pod = await createPod(t, {
      podCertificate: { signerName, keyType, userAnnotations: { "a.b/c": "d" }, ...paths },
    });
    const { spec, status } = await answer(t, withIssuedCertificate);
    expect(spec).toMatchObject({
      podUID: pod.metadata.uid,
      maxExpirationSeconds: 86_400,
      unverifiedUserAnnotations: { "a.b/c": "d" },
    });
    await t.until("p", isReady);
    const [bundle, key, chain] = Object.values(paths).map((name) => fileOf(t, pod, name));
    expect([bundle, chain]).toEqual([`${key}${chain}`, status!.certificateChain]);
    expect(new X509Certificate(chain!).checkPrivateKey(createPrivateKey(key!))).toBe(true);
  },
);

test("a certificate is renewed, and a denied renewal leaves the old one in place", async () => {
  await using t = await startKubelet();
  const pod = await createPod(t, { podCertificate: { signerName, keyType: "ED25519", certificateChainPath: "chain" } });
  const first = await answer(t, withIssuedCertificate);
  await t.until("p", isReady);
  await t.world.advance(601_000);
  await answer(t, withDeniedCondition);
  await t.eventually(async () => (await t.events("p")).some((line) => /^Denied: .* by the test$/.test(line)));
  expect(fileOf(t, pod, "chain")).toBe(first.status!.certificateChain!);
  await t.world.advance(601_000);
  const second = await answer(t, withIssuedCertificate);
  await t.until("p", () => fileOf(t, pod, "chain") === second.status!.certificateChain);
});

test("a pod waits for its ClusterTrustBundle, and the projected file tracks the signer's bundles", async () => {
  await using t = await startKubelet();
  const labels = { live: "yes" };
  const publish = (name: string, trustBundle: string, own: Record<string, string> = labels) =>
    t.client.create(clusterTrustBundles, {
      metadata: { name: `example.com:pods:${name}`, labels: own },
      spec: { signerName, trustBundle },
    });
  const pod = await createPod(
    t,
    { clusterTrustBundle: { signerName, labelSelector: { matchLabels: labels }, path: "ca" } },
    { clusterTrustBundle: { signerName, optional: true, path: "without-selector" } },
  );
  await t.eventually(async () =>
    (await t.events("p")).some((line) => line.includes("matched zero ClusterTrustBundles")),
  );
  await publish("a", `a comment\n${testCaCertificate}`);
  await t.until("p", isReady);
  expect([fileOf(t, pod, "ca"), fileOf(t, pod, "without-selector")]).toEqual([testCaCertificate, ""]);
  const authority = async () => (await createCa({ commonName: "x", nowMs: 0, validDays: 1 })).certificate;
  const next = await authority();
  await publish("other", await authority(), {});
  await publish("b", testCaCertificate + next);
  await t.until("p", () => fileOf(t, pod, "ca") === [testCaCertificate, next].toSorted().join(""));
});
