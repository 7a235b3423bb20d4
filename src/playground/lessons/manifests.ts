/** Starter manifests shared by the lessons. Each is a YAML document. */

export const joinYamlDocuments = (...texts: readonly string[]): string => texts.join("---\n");

const metadataOf = (name: string, inside: string | undefined): string =>
  `metadata:\n  name: ${name}${inside ? `\n  namespace: ${inside}` : ""}`;

export interface DeploymentOptions {
  readonly replicas?: number;
  readonly image?: string;
  readonly namespace?: string;
  /** Lines appended after the container, which may continue the pod spec. Indent them as in the whole document. */
  readonly more?: string;
}

export const deployment = (name: string, options: DeploymentOptions = {}): string => {
  const { replicas = 1, image = "nginx:1.27", namespace, more = "" } = options;
  return `apiVersion: apps/v1
kind: Deployment
${metadataOf(name, namespace)}
spec:
  replicas: ${replicas}
  selector:
    matchLabels:
      app: ${name}
  template:
    metadata:
      labels:
        app: ${name}
    spec:
      containers:
        - name: ${name}
          image: ${image}${more}
`;
};

export const service = (name: string, { app = name, namespace }: { app?: string; namespace?: string } = {}): string =>
  `apiVersion: v1
kind: Service
${metadataOf(name, namespace)}
spec:
  type: ClusterIP
  selector:
    app: ${app}
  ports:
    - port: 80
      targetPort: 80
`;

export const ingress = (name: string, host: string): string => `apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: ${name}
spec:
  rules:
    - host: ${host}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: ${name}
                port:
                  number: 80
`;

export const namespace = (name: string): string => `apiVersion: v1
kind: Namespace
metadata:
  name: ${name}
`;

/** The application used in the last lessons. */
export const shopManifest = joinYamlDocuments(
  deployment("shop", { replicas: 3 }),
  service("shop"),
  ingress("shop", "shop.localhost"),
);
