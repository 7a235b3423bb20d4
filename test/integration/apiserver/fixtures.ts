/** Small valid objects. */
export const defaultConfigMapsPath = "/api/v1/namespaces/default/configmaps";
export const defaultPodsPath = "/api/v1/namespaces/default/pods";
export const defaultServicesPath = "/api/v1/namespaces/default/services";
export const defaultDeploymentsPath = "/apis/apps/v1/namespaces/default/deployments";

export function configMap(name: string, extra: object = {}, data: Record<string, string> = { key: "value" }) {
  return { apiVersion: "v1", kind: "ConfigMap", metadata: { name, ...extra }, data };
}

export function pod(name: string, spec: object = {}, meta: object = {}) {
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, ...meta },
    spec: { automountServiceAccountToken: false, containers: [{ name: "main", image: "example/app:1" }], ...spec },
  };
}

export function deployment(name: string, replicas = 1) {
  const labels = { app: name };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name },
    spec: {
      replicas,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [{ name: "main", image: "example/app:1" }] } },
    },
  };
}

export function service(name: string, spec: object = {}) {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name },
    spec: { selector: { app: name }, ports: [{ port: 80, protocol: "TCP" }], ...spec },
  };
}

export const serviceAccount = { apiVersion: "v1", kind: "ServiceAccount", metadata: { name: "default" } };
export const mergePatch = { headers: { "content-type": "application/merge-patch+json" } };
export const strategicPatch = { headers: { "content-type": "application/strategic-merge-patch+json" } };
export const jsonPatch = { headers: { "content-type": "application/json-patch+json" } };
