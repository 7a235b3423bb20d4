/**
 * Deletes expired bootstrap tokens, and signs the `cluster-info` ConfigMap with the valid ones.
 *
 * @see k8s.io/kubernetes/pkg/controller/bootstrap
 */
import { isReason, keyOf, semanticallyEqual } from "#api/index.ts";
import type { ConfigMap } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { type ControllerContext, type ControllerDescriptor, watch } from "../controller.ts";
import { deleteObject } from "../shared/writes.ts";
import {
  bootstrapTokenSelector,
  detachedSignature,
  discoveryKubeconfig,
  tokenExpiryMs,
  discoveryServerUrl,
  signaturePrefix,
  signingToken,
} from "./plan.ts";

const { secrets: secretResource, configMaps: configMapResource, endpointSlices: sliceResource } = resourceReferences;

// Both controllers write in one namespace only. Their roles are in `apiserver/authz/bootstrap-policy.ts`.
export const tokenCleaner: ControllerDescriptor = {
  name: "token-cleaner",
  concurrency: 1,
  permissions: [],
  setUp({ client, informers, world }) {
    const secrets = informers.informer(secretResource, { fieldSelector: bootstrapTokenSelector });

    return {
      watches: [watch(secrets, (secret) => [keyOf(secret)])],
      async reconcile(key) {
        const secret = secrets.get(key);
        const expiryMs = secret && tokenExpiryMs(secret);
        if (secret === undefined || expiryMs === undefined) return undefined;
        const leftMs = expiryMs - world.clock.now();
        if (leftMs > 0) return { requeueAfterMs: leftMs };
        await deleteObject(client, secretResource, secret);
        return undefined;
      },
    };
  },
};

const namespace = "kube-public";
const name = "cluster-info";

export const bootstrapSigner: ControllerDescriptor = {
  name: "bootstrap-signer",
  concurrency: 1,
  permissions: [],
  setUp({ client, informers, world, options }: ControllerContext) {
    const secrets = informers.informer(secretResource, { fieldSelector: bootstrapTokenSelector });
    const own = `metadata.namespace=${namespace},metadata.name=${name}`;
    const configMaps = informers.informer(configMapResource, { fieldSelector: own });
    const slices = informers.informer(sliceResource, {
      fieldSelector: "metadata.namespace=default,metadata.name=kubernetes",
    });
    const always = () => [name];

    async function dataFor(present: ConfigMap | undefined): Promise<Record<string, string> | undefined> {
      const server = discoveryServerUrl(present?.data?.["kubeconfig"], slices.get("default/kubernetes"));
      if (server === undefined) return undefined;
      const kubeconfig = discoveryKubeconfig(server, options.rootCa);
      const tokens = [...secrets.list()].flatMap((secret) => signingToken(secret, world.clock.now()) ?? []);
      const signatures = await Promise.all(
        tokens.map(async (token) => [signaturePrefix + token.id, await detachedSignature(kubeconfig, token)] as const),
      );
      const others = Object.entries(present?.data ?? {}).filter(([key]) => !key.startsWith(signaturePrefix));
      return Object.fromEntries([...others, ["kubeconfig", kubeconfig], ...signatures]);
    }

    return {
      watches: [watch(secrets, always), watch(configMaps, always), watch(slices, always)],
      async reconcile() {
        const present = configMaps.get(`${namespace}/${name}`);
        const data = await dataFor(present);
        if (data === undefined || (present && semanticallyEqual(present.data, data))) return undefined;
        try {
          if (present) await client.update(configMapResource, { ...present, data });
          else await client.create(configMapResource, { metadata: { name, namespace }, data });
        } catch (error) {
          // The next informer event triggers another reconcile.
          if (!isReason(error, "AlreadyExists", "Conflict", "NotFound")) throw error;
        }
        return undefined;
      },
    };
  },
};
