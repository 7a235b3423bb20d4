import { expect } from "bun:test";
import { ingresses } from "#api/kinds/networking/v1/ingress.ts";
import { ingressClasses } from "#api/kinds/networking/v1/ingressclass.ts";
import { ipAddresses } from "#api/kinds/networking/v1/ipaddress.ts";
import { networkPolicies } from "#api/kinds/networking/v1/networkpolicy.ts";
import { serviceCidrs } from "#api/kinds/networking/v1/servicecidr.ts";
import type { KindSample } from "./sample.ts";

const backend = { service: { name: "web", port: { number: 80 } } };
const path = "spec.rules[0].http.paths[0]";

export const networkingSamples: readonly KindSample[] = [
  {
    resource: ingresses,
    valid: {
      metadata: { name: "sample" },
      spec: {
        ingressClassName: "fast",
        tls: [{ hosts: ["*.example.com"], secretName: "cert" }],
        rules: [
          { host: "a.example.com", http: { paths: [{ path: "/", pathType: "Prefix", backend }] } },
          { host: "b.example.com" },
          { host: "c.example.com" },
          { host: "*.example.com" },
        ],
      },
    },
    change: { spec: { rules: [{ host: "other.example.com" }] } },
    status: { loadBalancer: { ingress: [{ ip: "192.0.2.1" }] } },
    invalid: [
      [
        "an empty spec",
        (object) => (object.spec = {}),
        ["spec: Invalid value: null: either `defaultBackend` or `rules` must be specified"],
      ],
      [
        "an IP address as the host",
        ({ spec }) => (spec.rules = [{ host: "10.0.0.1" }]),
        ['spec.rules[0].host: Invalid value: "10.0.0.1": must be a DNS name, not an IP address'],
      ],
      [
        "a wildcard in the middle of the host",
        ({ spec }) => {
          spec.rules = [{ host: "a.*.com" }];
          spec.tls = [{ hosts: ["a.*.com"], secretName: "A" }];
        },
        [
          expect.stringMatching(
            /^spec.rules\[0\].host: Invalid value: "a.\*.com": a wildcard DNS-1123 subdomain must start/,
          ),
          expect.stringMatching(/^spec.tls\[0\].hosts\[0\]: Invalid value: "a.\*.com": a wildcard DNS-1123 subdomain/),
          expect.stringMatching(/^spec.tls\[0\].secretName: Invalid value: "A": a lowercase RFC 1123 subdomain/),
        ],
      ],
      ["no paths", ({ spec }) => (spec.rules = [{ http: {} }]), ["spec.rules[0].http.paths: Required value"]],
      [
        "a path without a type",
        ({ spec }) => delete spec.rules[0].http.paths[0].pathType,
        [`${path}.pathType: Required value: pathType must be specified`],
      ],
      [
        "a path of an unknown type",
        ({ spec }) => (spec.rules[0].http.paths[0].pathType = "Regex"),
        [`${path}.pathType: Unsupported value: "Regex": supported values: "Exact", "ImplementationSpecific", "Prefix"`],
      ],
      [
        "a path that is not normalized",
        ({ spec }) => (spec.rules[0].http.paths[0].path = "a//b/.."),
        [
          `${path}.path: Invalid value: "a//b/..": must be an absolute path`,
          `${path}.path: Invalid value: "a//b/..": must not contain '//'`,
          `${path}.path: Invalid value: "a//b/..": cannot end with '/..'`,
        ],
      ],
      [
        "no backend",
        ({ spec }) => delete spec.rules[0].http.paths[0].backend,
        [`${path}.backend: Invalid value: "": resource or service backend is required`],
      ],
      [
        "both backends",
        ({ spec }) => (spec.defaultBackend = { ...backend, resource: { kind: "Bucket", name: "a" } }),
        ['spec.defaultBackend: Invalid value: "": cannot set both resource and service backends'],
      ],
      [
        "a backend without a port",
        ({ spec }) => (spec.defaultBackend = { service: {} }),
        [
          "spec.defaultBackend.service.name: Required value",
          "spec.defaultBackend: Required value: port name or number is required",
        ],
      ],
      [
        "a backend with two ports",
        ({ spec }) => (spec.defaultBackend = { service: { name: "web", port: { name: "http", number: 80 } } }),
        ['spec.defaultBackend: Invalid value: "": cannot set both port name & port number'],
      ],
      [
        "an empty resource reference",
        ({ spec }) => (spec.defaultBackend = { resource: {} }),
        [
          "spec.defaultBackend.resource.kind: Required value: kind is required",
          "spec.defaultBackend.resource.name: Required value: name is required",
        ],
      ],
      [
        "different classes in the annotation and the spec",
        ({ metadata }) => (metadata.annotations = { "kubernetes.io/ingress.class": "slow" }),
        [
          'annotations.kubernetes.io/ingress.class: Invalid value: "slow": must match `ingressClassName` when both are specified',
        ],
      ],
    ],
    invalidStatus: [
      [
        "invalid addresses",
        (object) => (object.status.loadBalancer.ingress = [{ ip: "a" }, { hostname: "10.0.0.1" }]),
        [
          'status.loadBalancer.ingress[0].ip: Invalid value: "a": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)',
          'status.loadBalancer.ingress[1].hostname: Invalid value: "10.0.0.1": must be a DNS name, not an IP address',
        ],
      ],
    ],
    row: {
      Class: "fast",
      Hosts: "a.example.com,b.example.com,c.example.com + 1 more...",
      Address: "",
      Ports: "80, 443",
    },
  },
  {
    resource: ingressClasses,
    valid: {
      metadata: { name: "sample" },
      spec: { controller: "example.com/ingress", parameters: { apiGroup: "example.com", kind: "Params", name: "p" } },
    },
    change: { spec: { parameters: { name: "q" } } },
    invalid: [
      ["no controller", (object) => (object.spec = {}), ["spec.controller: Required value"]],
      [
        "a controller without a domain",
        ({ spec }) => (spec.controller = "ingress"),
        ['spec.controller: Invalid value: "ingress": must be a domain-prefixed path (such as "acme.io/foo")'],
      ],
      [
        "a controller with an invalid path",
        ({ spec }) => (spec.controller = "example.com/a b"),
        [expect.stringMatching(/^spec.controller: Invalid value: "a b": Invalid path \(regex used for validation is/)],
      ],
      [
        "namespaced parameters without a namespace",
        ({ spec }) => (spec.parameters.scope = "Namespace"),
        ["spec.parameters.namespace: Required value: `parameters.scope` is set to 'Namespace'"],
      ],
      [
        "cluster-scoped parameters with a namespace",
        ({ spec }) => (spec.parameters.namespace = "a"),
        ["spec.parameters.namespace: Forbidden: `parameters.scope` is set to 'Cluster'"],
      ],
      [
        "parameters with an unknown scope",
        ({ spec }) => (spec.parameters.scope = "World"),
        ['spec.parameters.scope: Unsupported value: "World": supported values: "Cluster", "Namespace"'],
      ],
    ],
    frozen: [
      [
        "another controller",
        ({ spec }) => (spec.controller = "example.com/other"),
        ['spec.controller: Invalid value: "example.com/other": field is immutable'],
      ],
    ],
    row: { Controller: "example.com/ingress", Parameters: "Params.example.com/p" },
  },
  {
    resource: ipAddresses,
    valid: {
      metadata: { name: "10.43.0.99" },
      spec: { parentRef: { resource: "services", namespace: "default", name: "web" } },
    },
    other: { metadata: { name: "2001:db8::1" }, spec: { parentRef: { resource: "services", name: "web" } } },
    invalid: [
      [
        "an address that is not canonical",
        ({ metadata }) => (metadata.name = "2001:db8:0::1"),
        ['metadata.name: Invalid value: "2001:db8:0::1": must be a canonical format IP address'],
      ],
      [
        "a name that is not an IP address",
        ({ metadata }) => (metadata.name = "web"),
        ['metadata.name: Invalid value: "web": ParseAddr("web"): unable to parse IP'],
      ],
      ["no parent reference", (object) => (object.spec = {}), ["spec.parentRef: Required value"]],
      [
        "a parent reference without a name",
        ({ spec }) => (spec.parentRef = {}),
        ["spec.parentRef.resource: Required value", "spec.parentRef.name: Required value"],
      ],
    ],
    frozen: [
      [
        "another parent reference",
        ({ spec }) => (spec.parentRef.name = "other"),
        [expect.stringMatching(/^spec.parentRef: Invalid value: .*: field is immutable$/)],
      ],
    ],
    row: { ParentRef: "services/default/web" },
  },
  {
    resource: networkPolicies,
    valid: {
      metadata: { name: "sample" },
      spec: {
        podSelector: { matchLabels: { app: "web" } },
        ingress: [
          {
            ports: [{ port: 8000, endPort: 8010 }, { port: "http" }],
            from: [{ ipBlock: { cidr: "10.0.0.0/8", except: ["10.1.0.0/16"] } }, { podSelector: {} }],
          },
        ],
        egress: [{}],
      },
    },
    change: { spec: { egress: [{ to: [{ podSelector: {} }] }] } },
    invalid: [
      [
        "an empty peer",
        ({ spec }) => (spec.ingress[0].from = [{}]),
        ["spec.ingress[0].from[0]: Required value: must specify a peer"],
      ],
      [
        "a peer with an IP block and a selector",
        ({ spec }) => (spec.egress[0].to = [{ podSelector: {}, ipBlock: { cidr: "10.0.0.0/8" } }]),
        ["spec.egress[0].to[0]: Forbidden: may not specify both ipBlock and another peer"],
      ],
      [
        "an exception outside its block",
        ({ spec }) => (spec.ingress[0].from[0].ipBlock.except = ["11.0.0.0/16", "10.0.0.0/8", "x"]),
        [
          'spec.ingress[0].from[0].ipBlock.except[0]: Invalid value: "11.0.0.0/16": must be a strict subset of `cidr`',
          'spec.ingress[0].from[0].ipBlock.except[1]: Invalid value: "10.0.0.0/8": must be a strict subset of `cidr`',
          'spec.ingress[0].from[0].ipBlock.except[2]: Invalid value: "x": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)',
        ],
      ],
      [
        "endPort without port",
        ({ spec }) =>
          (spec.ingress[0].ports = [
            { endPort: 5 },
            { port: "http", endPort: 5 },
            { port: 10, endPort: 5 },
            { protocol: "ICMP" },
          ]),
        [
          "spec.ingress[0].ports[0].endPort: Invalid value: 5: may not be specified when `port` is not specified",
          "spec.ingress[0].ports[1].endPort: Invalid value: 5: may not be specified when `port` is non-numeric",
          "spec.ingress[0].ports[2].endPort: Invalid value: 10: must be greater than or equal to `port`",
          'spec.ingress[0].ports[3].protocol: Unsupported value: "ICMP": supported values: "TCP", "UDP", "SCTP"',
        ],
      ],
      [
        "an unknown direction",
        ({ spec }) => (spec.policyTypes = ["Sideways"]),
        ['spec.policyTypes[0]: Unsupported value: "Sideways": supported values: "Ingress", "Egress"'],
      ],
    ],
    row: { "Pod-Selector": "app=web" },
  },
  {
    resource: serviceCidrs,
    valid: { metadata: { name: "sample" }, spec: { cidrs: ["10.96.0.0/24"] } },
    change: { spec: { cidrs: ["10.96.0.0/24", "2001:db8::/112"] } },
    status: {
      conditions: [
        { type: "Ready", status: "True", reason: "Fine", message: "", lastTransitionTime: "2026-11-22T09:00:00Z" },
      ],
    },
    invalid: [
      ["an empty spec", (object) => (object.spec = {}), ["spec.cidrs: Required value: at least one CIDR required"]],
      [
        "two ranges of the same family",
        ({ spec }) => (spec.cidrs = ["10.0.0.0/24", "10.1.0.0/24"]),
        [
          'spec.cidrs: Invalid value: ["10.0.0.0/24","10.1.0.0/24"]: may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/96',
        ],
      ],
      [
        "an invalid range",
        ({ spec }) => (spec.cidrs = ["10.0.0.0"]),
        ['spec.cidrs[0]: Invalid value: "10.0.0.0": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)'],
      ],
    ],
    frozen: [
      [
        "another range",
        ({ spec }) => (spec.cidrs = ["10.97.0.0/24"]),
        ['spec.cidrs[0]: Invalid value: "10.97.0.0/24": field is immutable'],
      ],
    ],
    row: { CIDRs: "10.96.0.0/24" },
  },
];
