// This operator gives each Website a Deployment and a Service. It knows nothing of kubun.
import { CustomObjectsApi, KubernetesObjectApi, makeInformer, PatchStrategy } from "@kubernetes/client-node";

/** Resolves with the function that stops the operator. `onReconciled` gets each Website whose objects are up to date. */
export async function startOperator(config, onReconciled) {
  const api = KubernetesObjectApi.makeApiClient(config);
  const list = () =>
    config
      .makeApiClient(CustomObjectsApi)
      .listClusterCustomObject({ group: "example.com", version: "v1", plural: "websites" });
  const informer = makeInformer(config, "/apis/example.com/v1/websites", list);
  const reconcile = async (website) => {
    for (const object of objectsOf(website))
      await api.patch(object, undefined, undefined, "websites", true, PatchStrategy.ServerSideApply);
    onReconciled(website);
  };
  informer.on("add", reconcile);
  informer.on("update", reconcile);
  await informer.start();
  return () => informer.stop();
}

function objectsOf({ apiVersion, kind, metadata: { name, namespace, uid }, spec }) {
  const metadata = { name, namespace, ownerReferences: [{ apiVersion, kind, name, uid, controller: true }] };
  const labels = { website: name };
  const containers = [{ name: "server", image: "text-server", env: [{ name: "TEXT", value: spec.text }] }];
  const template = { metadata: { labels }, spec: { containers } };
  return [
    { apiVersion: "apps/v1", kind: "Deployment", metadata, spec: { selector: { matchLabels: labels }, template } },
    { apiVersion: "v1", kind: "Service", metadata, spec: { selector: labels, ports: [{ port: 80 }] } },
  ];
}
