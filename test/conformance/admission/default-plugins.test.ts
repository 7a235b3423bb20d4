/** Compares the default admission plugins with the defaults of upstream's latest minor release. */
import { expect, test } from "bun:test";
import { enabledPlugins } from "#apiserver/admission/chain.ts";
import { allAdmissionPlugins } from "#apiserver/admission/index.ts";
import type { PluginContext } from "#apiserver/admission/plugin.ts";
import { apiServerAdditions } from "#cmd/agent/api-server.ts";
import upstream from "../../testdata/upstream.json";

/** Upstream's default plugins that kubun does not have, with the reason. */
const absent: Readonly<Record<string, string>> = {
  NodeDeclaredFeatureValidator: "all kubelets of kubun declare the same features",
  PodGroupProtection: "upstream has PodGroups off by default; here a PodGroup can be deleted while pods belong to it",
};

/** Plugins that only kubun enables by default, with the reason. */
const additional: Readonly<Record<string, string>> = {
  AdmissionPolicyParamAccess: "upstream checks it in the storage of policies and bindings",
  ReplaceBeforeEviction: "it acts only on Deployments with the annotation kubun.dev/replace-before-eviction",
  ClaimStatusAuthors: "upstream checks it in the strategy of ResourceClaims",
  VolumeRewindAuthors: "protects a claim annotation that only kubun has",
  NamespaceGrants: "protects Namespace labels that only kubun has",
  TenantListLimits: "applies only to namespaces that kubun has created",
  DeviceRequests: "upstream checks it in the validation of ResourceClaims and DeviceClasses",
  NodeRestriction: "upstream has it off by default, and its installers switch it on",
  PodCertificateChecks: "upstream checks it in the strategy of PodCertificateRequests",
  ServiceExternalIPRanges: "without the flag --external-ips, a Service could take over the traffic of others",
  IngressHosts: "it guards the hosts of the built-in ingress controller, which upstream lacks",
  RouteAnnotations: "it warns of annotations that the built-in ingress controller does not honour",
  ReleaseAuthors: "it acts only on the objects of kubun's releases",
  TrafficReportAuthors: "it guards ServiceTraffic, a kind that upstream lacks",
  ClusterImageDigests: "it guards ClusterImage, a kind that upstream lacks",
  DNSConfigValidation: "it checks DNSConfig, a kind that upstream lacks",
  DNSPolicyPeers: "it warns of policies that select CoreDNS, which kubun does not run",
  RBACEscalation: "upstream checks it in the storage of roles and bindings",
};

const context = {
  derived: (_resource: unknown, derive: (objects: []) => unknown) => () => derive([]),
  defaultTolerationSeconds: {},
};
const own = enabledPlugins(
  allAdmissionPlugins(context as unknown as PluginContext, apiServerAdditions.admissionPlugins),
  {
    enable: [],
    disable: [],
  },
).map(({ name }) => name);

test("each upstream default plugin is enabled, or has a documented exception", () => {
  const missing = upstream.admissionPlugins.filter((name) => !own.includes(name));
  expect(missing.sort()).toEqual(Object.keys(absent).sort());
});

test("each plugin that is not an upstream default has a documented reason", () => {
  const further = own.filter((name) => !upstream.admissionPlugins.includes(name));
  expect(further.sort()).toEqual(Object.keys(additional).sort());
});

test("plugins run in upstream's order", () => {
  const shared = own.filter((name) => upstream.admissionPlugins.includes(name));
  expect(shared).toEqual(upstream.admissionPlugins.filter((name) => own.includes(name)));
});
