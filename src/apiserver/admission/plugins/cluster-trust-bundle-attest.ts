/**
 * ClusterTrustBundleAttest: writing a signer's bundle requires the `attest` verb on that signer.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/certificates/ctbattest
 */
import { forbidden, type KubeObject, semanticallyEqual } from "#api/index.ts";
import { type AdmissionPlugin, forResource, type PluginContext } from "../plugin.ts";
import { isAuthorizedForSigner, signerOf } from "./certificates.ts";

const bundles = { group: "certificates.k8s.io", resource: "clustertrustbundles" };

export function clusterTrustBundleAttest(context: PluginContext): AdmissionPlugin {
  return {
    name: "ClusterTrustBundleAttest",
    operations: ["CREATE", "UPDATE"],
    matches: forResource(bundles),
    async validate(request) {
      const { object, old, name } = request;
      const signer = signerOf(request);
      if (signer === "" || (old && semanticallyEqual(attested(object!), attested(old)))) return;
      if (await isAuthorizedForSigner(context, request, "attest")) return;
      throw forbidden(bundles, name, `user not permitted to attest for signerName ${JSON.stringify(signer)}`);
    },
  };
}

/** Excludes owners and finalizers, so that the garbage collector can update them without permission on the signer. */
function attested({ metadata: { labels, annotations }, ...content }: KubeObject) {
  return { labels, annotations, content };
}
