import { kinds } from "#api/index.ts";
import { generateKeyAndCsr } from "#lib/pki/index.ts";
import { testCaCertificate } from "#test/support/test-ca.ts";
import type { KindSample } from "./sample.ts";

const signerName = "example.com/pods";
const bundleError = (detail: string) => [`spec.trustBundle: Invalid value: "<value omitted>": ${detail}`];
const bundleSpec = { signerName, trustBundle: testCaCertificate };

export const certificateSamples: readonly KindSample[] = [
  {
    resource: kinds.clusterTrustBundles,
    valid: { metadata: { name: "example.com:pods:sample" }, spec: bundleSpec },
    other: { metadata: { name: "example.com:pods:other" }, spec: bundleSpec },
    change: { spec: { trustBundle: `# A comment.\n${testCaCertificate}` } },
    invalid: [
      [
        "no anchor",
        ({ spec }) => (spec.trustBundle = "text"),
        bundleError("at least one trust anchor must be provided"),
      ],
      [
        "an anchor twice",
        ({ spec }) => (spec.trustBundle += testCaCertificate),
        bundleError("duplicate trust anchor (indices [0 1])"),
      ],
      [
        "a key",
        ({ spec }) => (spec.trustBundle = testCaCertificate.replaceAll("CERTIFICATE", "KEY")),
        bundleError("entry 0 has bad block type: KEY"),
      ],
      [
        "the name of a signer's bundle without the signer",
        ({ spec }) => delete spec.signerName,
        [
          'metadata.name: Invalid value: "example.com:pods:sample": ClusterTrustBundle without signer name must not have ":" in its name',
        ],
      ],
    ],
    frozen: [
      [
        "another signer",
        ({ spec }) => (spec.signerName = "example.com/x"),
        ['spec.signerName: Invalid value: "example.com/x": field is immutable'],
      ],
    ],
    row: { SignerName: signerName },
  },
  {
    resource: kinds.podCertificateRequests,
    valid: {
      metadata: { name: "sample" },
      spec: {
        signerName,
        podName: "p",
        podUID: "1",
        nodeName: "n",
        nodeUID: "2",
        serviceAccountName: "s",
        serviceAccountUID: "3",
        stubPKCS10Request: (await generateKeyAndCsr("ECDSAP256")).request.toBase64(),
      },
    },
    status: {
      conditions: [
        { type: "Denied", status: "True", reason: "No", message: "", lastTransitionTime: "2026-01-01T00:00:00Z" },
      ],
    },
    invalid: [
      [
        "a lifetime of a minute",
        ({ spec }) => (spec.maxExpirationSeconds = 60),
        ["spec.maxExpirationSeconds: Invalid value: 60: must be in the range [3600, 7862400]"],
      ],
    ],
    row: {
      PodName: "p",
      ServiceAccountName: "s",
      NodeName: "n",
      SignerName: signerName,
      State: "Pending",
      UnverifiedUserAnnotations: "<none>",
    },
  },
];
