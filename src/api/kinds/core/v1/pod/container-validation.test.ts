/** Validation of the containers of a pod. */
import { describe } from "bun:test";
import type { UntypedJson } from "#test/conformance/kinds/harness.ts";
import { rfc1123LabelMessage, testInvalidPods } from "#test/conformance/kinds/invalid-pods.ts";

describe("containers", () => {
  testInvalidPods([
    ["none", (spec) => (spec.containers = []), ["spec.containers: Required value"]],
    ["no name", (spec) => (spec.containers[0].name = ""), ["spec.containers[0].name: Required value"]],
    [
      "bad name",
      (spec) => (spec.containers[0].name = "A"),
      [`spec.containers[0].name: Invalid value: "A": ${rfc1123LabelMessage}`],
    ],
    ["no image", (spec) => delete spec.containers[0].image, ["spec.containers[0].image: Required value"]],
    [
      "image with spaces",
      (spec) => (spec.containers[0].image = "x "),
      ['spec.containers[0].image: Invalid value: "x ": must not have leading or trailing whitespace'],
    ],
    [
      "same names",
      (spec) => spec.containers.push({ name: "a", image: "x:1" }),
      ['spec.containers[1].name: Duplicate value: "a"'],
    ],
    [
      "init container of the same name",
      (spec) => (spec.initContainers[0].name = "a"),
      ['spec.initContainers[0].name: Duplicate value: "a"'],
    ],
    [
      "pull policy",
      (spec) => (spec.containers[0].imagePullPolicy = "Sometimes"),
      [
        'spec.containers[0].imagePullPolicy: Unsupported value: "Sometimes": supported values: "Always", "IfNotPresent", "Never"',
      ],
    ],
    [
      "hooks of an init container",
      (spec) => (spec.initContainers[0].livenessProbe = { exec: { command: ["x"] } }),
      [
        "spec.initContainers[0].livenessProbe: Forbidden: may not be set for init containers without restartPolicy=Always",
      ],
    ],
    [
      "hooks of a sidecar",
      (spec) =>
        Object.assign(spec.initContainers[0], { restartPolicy: "Always", startupProbe: { exec: { command: ["x"] } } }),
      [],
    ],
    [
      "restart rules without a policy",
      (spec) =>
        (spec.containers[0].restartPolicyRules = [{ action: "Restart", exitCodes: { operator: "In", values: [42] } }]),
      ["spec.containers[0].restartPolicy: Required value: must specify restartPolicy when restart rules are used"],
    ],
    [
      "ephemeral containers",
      (spec) =>
        (spec.ephemeralContainers = [
          { name: "e", image: "x:1", ports: [{ containerPort: 1 }], targetContainerName: "zzz" },
        ]),
      [
        'spec.ephemeralContainers[0].targetContainerName: Not found: "zzz"',
        "spec.ephemeralContainers[0].ports: Forbidden: cannot be set for an Ephemeral Container",
        "spec.ephemeralContainers: Forbidden: cannot be set on create",
      ],
    ],
  ]);
});

describe("ports", () => {
  testInvalidPods([
    [
      "zero",
      (spec) => (spec.containers[0].ports[0].containerPort = 0),
      ["spec.containers[0].ports[0].containerPort: Required value"],
    ],
    [
      "a port number that is too high",
      (spec) => (spec.containers[0].ports[0].containerPort = 70000),
      ["spec.containers[0].ports[0].containerPort: Invalid value: 70000: must be between 1 and 65535, inclusive"],
    ],
    [
      "same name",
      (spec) => spec.containers[0].ports.push({ name: "http", containerPort: 81 }),
      ['spec.containers[0].ports[1].name: Duplicate value: "http"'],
    ],
    [
      "protocol",
      (spec) => (spec.containers[0].ports[0].protocol = "tcp"),
      ['spec.containers[0].ports[0].protocol: Unsupported value: "tcp": supported values: "SCTP", "TCP", "UDP"'],
    ],
    [
      "one host port twice",
      (spec) => {
        spec.containers[0].ports[0].hostPort = 8080;
        spec.containers.push({ name: "b", image: "x:1", ports: [{ containerPort: 1, hostPort: 8080 }] });
      },
      ['spec.containers[1].ports[0].hostPort: Duplicate value: "TCP//8080"'],
    ],
    [
      "other host port on the host's network",
      (spec) => {
        spec.hostNetwork = true;
        spec.containers[0].ports[0].hostPort = 8080;
      },
      [
        "spec.containers[0].ports[0].hostPort: Invalid value: 8080: must match `containerPort` when `hostNetwork` is true",
      ],
    ],
  ]);
});

describe("environment", () => {
  const path = "spec.containers[0].env[0]";
  const env = (value: object) => (spec: UntypedJson) => (spec.containers[0].env = [value]);
  testInvalidPods([
    ["no name", env({ value: "x" }), [`${path}.name: Required value`]],
    [
      "bad name",
      env({ name: "A=B" }),
      [
        `${path}.name: Invalid value: "A=B": a valid environment variable name must consist only of printable ASCII characters other than '='`,
      ],
    ],
    [
      "value and source",
      env({ name: "A", value: "x", valueFrom: { secretKeyRef: { name: "s", key: "k" } } }),
      [`${path}.valueFrom: Invalid value: "": may not be specified when \`value\` is not empty`],
    ],
    [
      "two sources",
      env({
        name: "A",
        valueFrom: { secretKeyRef: { name: "s", key: "k" }, configMapKeyRef: { name: "s", key: "k" } },
      }),
      [`${path}.valueFrom: Invalid value: "": may not have more than one field specified at a time`],
    ],
    [
      "no source",
      env({ name: "A", valueFrom: {} }),
      [
        `${path}.valueFrom: Invalid value: "": must specify one of: \`fieldRef\`, \`resourceFieldRef\`, \`configMapKeyRef\`, \`secretKeyRef\` or \`fileKeyRef\``,
      ],
    ],
    [
      "no key",
      env({ name: "A", valueFrom: { configMapKeyRef: { name: "s" } } }),
      [`${path}.valueFrom.configMapKeyRef.key: Required value`],
    ],
    [
      "a field that only volumes have",
      env({ name: "A", valueFrom: { fieldRef: { fieldPath: "metadata.labels" } } }),
      [
        `${path}.valueFrom.fieldRef.fieldPath: Unsupported value: "metadata.labels": supported values: "metadata.name", "metadata.namespace", "metadata.uid", "spec.nodeName", "spec.serviceAccountName", "status.hostIP", "status.hostIPs", "status.podIP", "status.podIPs"`,
      ],
    ],
    ["one label", env({ name: "A", valueFrom: { fieldRef: { fieldPath: "metadata.labels['app']" } } }), []],
    [
      "an unknown field",
      env({ name: "A", valueFrom: { fieldRef: { fieldPath: "spec.nothing" } } }),
      [
        `${path}.valueFrom.fieldRef.fieldPath: Invalid value: "spec.nothing": error converting fieldPath: field label not supported: spec.nothing`,
      ],
    ],
    [
      "an invalid divisor",
      env({ name: "A", valueFrom: { resourceFieldRef: { resource: "limits.cpu", divisor: "1Ki" } } }),
      [
        `${path}.valueFrom.resourceFieldRef.divisor: Invalid value: "limits.cpu": only divisor's values 1m and 1 are supported with the cpu resource`,
      ],
    ],
    [
      "envFrom without a source",
      (spec) => (spec.containers[0].envFrom = [{ prefix: "A_" }]),
      ['spec.containers[0].envFrom: Invalid value: "": must specify one of: `configMapRef` or `secretRef`'],
    ],
  ]);
});

describe("resources", () => {
  const path = "spec.containers[0].resources";
  const resources = (value: object) => (spec: UntypedJson) => (spec.containers[0].resources = value);
  testInvalidPods([
    [
      "request above limit",
      resources({ requests: { cpu: "2" }, limits: { cpu: "1" } }),
      [`${path}.requests: Invalid value: "2": must be less than or equal to cpu limit of 1`],
    ],
    [
      "an unknown resource name",
      resources({ requests: { gpu: "1" } }),
      [
        `${path}.requests[gpu]: Invalid value: "gpu": must be a standard resource type or fully qualified`,
        `${path}.requests[gpu]: Invalid value: "gpu": must be a standard resource for containers`,
      ],
    ],
    [
      "negative",
      resources({ requests: { cpu: "-1" } }),
      [`${path}.requests[cpu]: Invalid value: "-1": must be greater than or equal to 0`],
    ],
    [
      "a non-numeric quantity",
      resources({ requests: { cpu: "much" } }),
      [
        `${path}.requests[cpu]: Invalid value: "much": quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'`,
      ],
    ],
    [
      "a fraction of a device",
      resources({ limits: { "example.com/gpu": "500m" } }),
      [
        `${path}.limits[example.com/gpu]: Invalid value: "500m": must be an integer`,
        `${path}.requests[example.com/gpu]: Invalid value: "500m": must be an integer`,
      ],
    ],
    [
      "device without limit",
      resources({ requests: { "example.com/gpu": "1" } }),
      [`${path}.limits: Required value: Limit must be set for non overcommitable resources`],
    ],
    [
      "huge pages alone",
      resources({ limits: { "hugepages-2Mi": "4Mi" } }),
      [`${path}: Forbidden: HugePages require cpu or memory`],
    ],
    [
      "a fraction of a huge page",
      resources({ limits: { "hugepages-2Mi": "3Mi", cpu: "1" } }),
      [
        `${path}.limits[hugepages-2Mi]: Invalid value: "3Mi": 3Mi is not positive integer multiple of hugepages-2Mi`,
        `${path}.requests[hugepages-2Mi]: Invalid value: "3Mi": 3Mi is not positive integer multiple of hugepages-2Mi`,
      ],
    ],
    [
      "unknown claim",
      resources({ claims: [{ name: "x" }] }),
      [`${path}.claims[0]: Not found: "x": must be one of the names in pod.spec.resourceClaims which is empty`],
    ],
    [
      "pod requests below those of its containers",
      (spec) => (spec.resources = { requests: { cpu: "50m" }, limits: { cpu: "500m" } }),
      [
        'spec.resources.requests[cpu]: Invalid value: "50m": must be greater than or equal to aggregate container requests of 100m',
        'spec.resources.containers[0][cpu].limits: Invalid value: "1": must be less than or equal to pod limits of 500m',
      ],
    ],
  ]);
});

describe("probes and hooks", () => {
  const path = "spec.containers[0].livenessProbe";
  const probe = (value: object) => (spec: UntypedJson) => (spec.containers[0].livenessProbe = value);
  testInvalidPods([
    ["no handler", probe({}), [`${path}: Required value: must specify a handler type`]],
    [
      "two handlers",
      probe({ exec: { command: ["x"] }, tcpSocket: { port: 1 } }),
      [`${path}.tcpSocket: Forbidden: may not specify more than 1 handler type`],
    ],
    ["no command", probe({ exec: {} }), [`${path}.exec.command: Required value`]],
    [
      "successes",
      probe({ exec: { command: ["x"] }, successThreshold: 2 }),
      [`${path}.successThreshold: Invalid value: 2: must be 1`],
    ],
    [
      "negative time",
      probe({ exec: { command: ["x"] }, initialDelaySeconds: -1 }),
      [`${path}.initialDelaySeconds: Invalid value: -1: must be greater than or equal to 0`],
    ],
    [
      "a header",
      probe({ httpGet: { port: 80, httpHeaders: [{ name: "a b" }] } }),
      [
        `${path}.httpGet.httpHeaders: Invalid value: "a b": a valid HTTP header must consist of alphanumeric characters or '-' (e.g. 'X-Header-Name', regex used for validation is '[-A-Za-z0-9]+')`,
      ],
    ],
    [
      "grace period of a readiness probe",
      (spec) => (spec.containers[0].readinessProbe.terminationGracePeriodSeconds = 5),
      [
        "spec.containers[0].readinessProbe.terminationGracePeriodSeconds: Invalid value: 5: must not be set for readinessProbes",
      ],
    ],
    [
      "sleep longer than the grace period",
      (spec) => (spec.containers[0].lifecycle.preStop.sleep.seconds = 31),
      [
        "spec.containers[0].lifecycle.preStop.sleep: Invalid value: 31: must be non-negative and less than terminationGracePeriodSeconds (30)",
      ],
    ],
  ]);
});

describe("security", () => {
  testInvalidPods([
    [
      "user",
      (spec) => (spec.securityContext = { runAsUser: -1 }),
      ["spec.securityContext.runAsUser: Invalid value: -1: must be between 0 and 2147483647, inclusive"],
    ],
    [
      "seccomp profile without a file",
      (spec) => (spec.securityContext = { seccompProfile: { type: "Localhost" } }),
      [
        "spec.securityContext.seccompProfile.localhostProfile: Required value: must be set when seccomp type is Localhost",
      ],
    ],
    [
      "privileged without privilege escalation",
      (spec) => (spec.containers[0].securityContext = { privileged: true, allowPrivilegeEscalation: false }),
      [
        'spec.containers[0].securityContext: Invalid value: {"privileged":true,"allowPrivilegeEscalation":false}: cannot set `allowPrivilegeEscalation` to false and `privileged` to true',
      ],
    ],
    [
      "sysctl of the host's network",
      (spec) =>
        Object.assign(spec, {
          hostNetwork: true,
          securityContext: { sysctls: [{ name: "net.ipv4.tcp_syncookies", value: "1" }] },
        }),
      [
        "spec.securityContext.sysctls[0].name: Invalid value: \"net.ipv4.tcp_syncookies\": may not be specified when 'hostNetwork' is true",
      ],
    ],
    [
      "user namespace with hostNetwork",
      (spec) => Object.assign(spec, { hostNetwork: true, hostUsers: false }),
      ["spec.hostNetwork: Forbidden: when `pod.Spec.HostUsers` is false"],
    ],
    [
      "windows options of a linux pod",
      (spec) =>
        Object.assign(spec, { os: { name: "linux" }, securityContext: { windowsOptions: { runAsUserName: "x" } } }),
      ["spec.securityContext.windowsOptions: Forbidden: windows options cannot be set for a linux pod"],
    ],
    [
      "linux options of a windows pod",
      (spec) => Object.assign(spec, { os: { name: "windows" }, securityContext: { runAsUser: 1 } }),
      ["spec.securityContext.runAsUser: Forbidden: cannot be set for a windows pod"],
    ],
    [
      "unknown operating system",
      (spec) => (spec.os = { name: "plan9" }),
      ['spec.os: Unsupported value: "plan9": supported values: "linux", "windows"'],
    ],
  ]);
});
