/** A valid pod, and a function to test changes that make it invalid. */
import { expect, test } from "bun:test";
import { KindTester } from "./harness.ts";
import type { UntypedJson } from "./harness.ts";
import { pods } from "#api/kinds/core/v1/pod.ts";

export const rfc1123LabelMessage =
  "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')";

const valid = {
  metadata: { name: "web", namespace: "default" },
  spec: {
    serviceAccountName: "robot",
    containers: [
      {
        name: "a",
        image: "nginx:1",
        ports: [{ name: "http", containerPort: 80 }],
        env: [{ name: "POD", valueFrom: { fieldRef: { fieldPath: "metadata.name" } } }],
        volumeMounts: [{ name: "config", mountPath: "/etc/app" }],
        resources: { requests: { cpu: "100m" }, limits: { cpu: "1" } },
        readinessProbe: { httpGet: { port: "http" } },
        lifecycle: { preStop: { sleep: { seconds: 5 } } },
      },
    ],
    initContainers: [{ name: "i", image: "busybox:1" }],
    volumes: [{ name: "config", configMap: { name: "c" } }],
    tolerations: [{ key: "k", operator: "Exists", effect: "NoExecute", tolerationSeconds: 5 }],
  },
};
export const podTester = new KindTester(pods, valid);
type Case = readonly [
  description: string,
  change: (spec: UntypedJson, pod: UntypedJson) => void,
  errors: readonly string[],
];

/** Tests that creating the pod with each change has the expected errors. */
export const testInvalidPods = (cases: readonly Case[]): void => {
  test.each(cases.map((each) => [each[0], each] as const))("validates a pod: %s", (_, [, change, expected]) => {
    expect(podTester.create((pod) => change(pod.spec, pod))).toEqual([...expected]);
  });
};
