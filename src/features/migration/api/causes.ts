/** Every reason for a verdict of `agent check --migration`, with its texts. */

/** From best to worst. `unknown` means that the check could not read the object, or does not understand it. */
export const verdicts = ["unchanged", "step", "lost", "unknown"] as const;
export type Verdict = (typeof verdicts)[number];

export interface Finding {
  readonly cause: keyof typeof causes;
  readonly verdict: Verdict;
  /** True if something is less protected until the remedy has been carried out. */
  readonly isProtection: boolean;
  readonly message: string;
  readonly remedy: string;
  /** Specific to the object. Never contains a Secret's data or a Helm value. */
  readonly detail?: string | undefined;
}

export const finding = (cause: Finding["cause"], detail?: string, more?: Partial<Finding>): Finding => ({
  cause,
  ...causes[cause],
  detail,
  ...more,
});

const cause =
  (verdict: Verdict, isProtection = false) =>
  (message: string, remedy = "") => ({ verdict, isProtection, message, remedy });
const unchanged = cause("unchanged");
const step = cause("step");
const protection = cause("step", true);
const lost = cause("lost");
const unknown = cause("unknown");

const keepTraefik =
  'Start kubun with "--disable ingress", and install Traefik\'s chart with your values before you apply any route. See "Keeping Traefik" in docs/guides/from-kubernetes.md.';

const causes = {
  Unchanged: unchanged("These work as they are."),
  Recreated: unchanged("Their controllers recreate these. Do not copy them."),
  BuiltIn: unchanged("kubun has its own version of these. Do not copy them."),

  TraefikProtection: protection("Traefik protects these routes, and kubun's built-in Ingress would not.", keepTraefik),
  TraefikSettings: protection(
    "These settings of Traefik can protect every route, and kubun's built-in Ingress does not read them.",
    keepTraefik,
  ),
  TraefikNeeded: step("These need Traefik. Ingresses stay with it, because it takes ports 80 and 443.", keepTraefik),
  TraefikOldGroup: step(
    "Traefik 3 ignores the API group traefik.containo.us.",
    "Change apiVersion to traefik.io/v1alpha1.",
  ),
  TraefikOldSyntax: step(
    "Traefik 3 has renamed, changed or removed this syntax.",
    "Rewrite it as Traefik's v2 to v3 migration guide describes.",
  ),
  MiddlewareMissing: protection(
    "These use a middleware that no object defines. Traefik disables a route whose middleware is missing.",
    "Create the Middleware, or copy the file that defines it. Do not just remove the reference.",
  ),
  ProxyProtection: protection(
    "The old ingress controller may protect all of its routes with settings that kubun does not read.",
    "Keep that controller, or add the equivalent annotation to each Ingress before kubun serves it.",
  ),
  ProxySetting: step(
    "kubun does not read the ingress-nginx ConfigMap.",
    "If an application depends on a setting, look for an equivalent annotation in docs/reference/compatibility.md.",
  ),
  AnnotationRefused: protection(
    "kubun cannot enforce an annotation of these Ingresses.",
    "Fix it, or protect the route another way and remove it.",
  ),
  AnnotationIgnored: step(
    "kubun ignores these annotations.",
    "Remove them if the application does not depend on them.",
  ),
  RuleRefused: lost(
    "kubun would not serve a rule of these Ingresses.",
    "Change the rule. To share a host, create a HostClaim that lists the other namespace in sharedWith.",
  ),
  BackendProtocol: step(
    "Traefik uses HTTPS or HTTP/2 for these backends, where kubun would use plain HTTP/1.1.",
    "Annotate the Ingress with nginx.ingress.kubernetes.io/backend-protocol: HTTPS, or GRPC for h2c.",
  ),
  ExternalName: step(
    "kubun's Ingress does not forward to ExternalName Services.",
    "Use a Service without a selector, and list the addresses in an EndpointSlice.",
  ),
  ClassAlias: step(
    "kubun serves another IngressClass only if you enable it, and then on ports 80 and 443 of every node.",
  ),
  IngressClass: step(
    "These classes belong to other ingress controllers.",
    "Copy a class only if you keep its controller.",
  ),
  GatewayApi: step(
    "kubun serves the Gateway API only for its own GatewayClass. The check does not compare the routes' features.",
    'Set gatewayClassName to kubun and run "agent status", or install the old controller.',
  ),

  HelmChart: step(
    "kubun has no Helm controller.",
    "Save the values of each HelmChart and its HelmChartConfig in values.yaml, and install the chart with Helm.",
  ),
  HelmRelease: step(
    "These Secrets record Helm releases.",
    'Install each chart again, with the output of "helm get values" as its values.',
  ),
  Addon: step("kubun has no manifests directory.", 'Apply these files with "agent apply -f".'),
  Operator: step(
    "These belong to an operator or extension that kubun does not include. The check does not interpret them.",
    "Install the operator with its CRDs first, and confirm that it acts on them.",
  ),
  CniPolicy: cause("lost", true)(
    "Only their own CNI plugin enforces these policies.",
    "Rewrite them as NetworkPolicies, or keep that plugin (docs/guides/cni.md).",
  ),
  CniPlugin: step(
    "kubun has its own pod network.",
    "Leave these out, or replace the built-in network first (docs/guides/cni.md).",
  ),
  Webhook: step("Webhooks can block writes while their Service is missing.", "Apply them once their pods are ready."),
  UpgradePlan: lost("These upgrade k3s or its hosts.", 'Do not copy them. Upgrade kubun with "agent upgrade".'),

  AddressPool: step(
    "kubun assigns load balancer addresses from its own AddressPools.",
    "Stop the old cluster from announcing the addresses, then create the equivalent AddressPool.",
  ),
  FixedAddress: step("These Services request an address.", "Create an AddressPool that contains it."),
  AddressPlacement: protection(
    "kubun offers a LoadBalancer Service on every node, or on an address from any pool.",
    "Request a fixed address from an AddressPool, or restrict the clients with loadBalancerSourceRanges.",
  ),
  Announcement: lost(
    "kubun announces addresses only with ARP and NDP, and chooses the node and interface itself.",
    'To keep this, start the servers with "--disable load-balancer", and install MetalLB.',
  ),
  LoadBalancerClass: step(
    "kubun ignores Services that have a loadBalancerClass.",
    "Remove the field, or install that load balancer.",
  ),
  ExternalIps: step(
    "kubun rejects externalIPs by default.",
    'Use a LoadBalancer Service, or allow the addresses with "--external-ips".',
  ),
  Dns: step("kubun's DNS has no Corefile.", "Move zones, hosts and rewrites to a DNSConfig (docs/guides/dns.md)."),

  LocalClass: step(
    "These need a StorageClass of k3s's local-path provisioner.",
    "Create a class of the same name with provisioner: local.kubun.dev and volumeBindingMode: WaitForFirstConsumer.",
  ),
  StorageDriver: step(
    "These need a storage driver that kubun does not include.",
    'Install the driver and its StorageClass first, or use the class "local".',
  ),
  VolumeData: step(
    "The data of these claims stays in the old cluster.",
    'Stop the application, and copy each local volume with "agent volume import CLAIM DIRECTORY". Reattach or restore other volumes with their driver.',
  ),
  HostData: step("These use files on the old nodes.", "Copy the files to the same path on the new nodes."),
  HostInternals: lost(
    "These mount files of k3s, kubeadm or the container runtime, which a kubun node does not have.",
    "Remove the mount, or see docs/reference/compatibility.md.",
  ),

  Node: step(
    "Nodes cannot be moved.",
    "Join a new machine for each node, and give it the labels and taints that your pods rely on.",
  ),
  NodeSelector: step(
    "These select nodes by names or labels that a new kubun node does not have.",
    'Label the new nodes, or change the selector. On servers, node-role.kubernetes.io/control-plane is "", not "true".',
  ),
  RuntimeClass: step(
    "These need a RuntimeClass. kubun's embedded runtime has only the handlers runc and crun.",
    "Remove runtimeClassName, or create the class and use a CRI runtime with its handler (docs/guides/runtimes.md).",
  ),
  StaticPod: step("These are static pods.", "Copy their manifests to the new nodes (docs/guides/pods.md)."),
  Token: step("The new cluster rejects the old cluster's tokens.", "Create a new token, and give it to its users."),
  Invalid: step("kubun would reject these objects.", "Correct the field."),
  ApiVersion: step("kubun does not serve this API version.", "Convert the objects to the version shown."),
  Unsupported: lost("kubun does not have this feature.", "Remove it, or see docs/reference/limits.md."),

  UnknownAnnotation: unknown(
    "The check does not know these annotations, and kubun ignores them.",
    "Find out what each one does, then replace or remove it.",
  ),
  HiddenProtection: cause("unknown", true)(
    "Something that the check could not read may protect these routes.",
    "Make it readable, and run the check again before kubun serves them.",
  ),
  Unread: unknown(
    "The check could not read these.",
    'Use a kubeconfig that may list everything. Render charts and kustomizations first, and pipe them to "-f -".',
  ),
};
