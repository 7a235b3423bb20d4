/** `agent expose`: creates a Service that selects the pods of an existing object. */
import { type Draft, type KubeObject, podSpecOf } from "#api/index.ts";
import type { Pod, Service, ServicePort } from "#api/types/core.v1.ts";
import type { LabelSelector } from "#api/types/meta.v1.ts";
import { parseLabels, parseList } from "../../arguments/lists.ts";
import { manifestFlags } from "../../arguments/manifests.ts";
import { selectObjects } from "../../arguments/targets.ts";
import { parseIntOrString, parsePort } from "../../arguments/whole-number.ts";
import { readObject } from "../../changes/change-objects.ts";
import { createFlags, createObject, overridesFlag, withOverrides } from "../../changes/create-object.ts";
import { openSession } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { kindAndNameOf } from "../../output/format.ts";
import { createResultPrinter } from "../../output/result-printer.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand("expose [resource...]", "create a Service for a workload")
  .usage("TYPE NAME [flags]")
  .option("--port <number>", "port of the Service (default: the object's ports)")
  .option("--target-port <port>", "number or name of the container's port (default: the same as --port)")
  .choice("--protocol <name>", "TCP (default), UDP or SCTP", ["TCP", "UDP", "SCTP"])
  .choice("--type <type>", "ClusterIP (default), NodePort or LoadBalancer", ["ClusterIP", "NodePort", "LoadBalancer"])
  .option("--name <name>", "name of the Service (default: the object's name)")
  .option("--selector <labels>", "comma-separated labels of the pods (default: the object's selector)")
  .option("-l, --labels <labels>", "comma-separated labels for the Service (default: the object's labels)")
  .option("--cluster-ip <address>", "cluster IP, or None for a headless Service")
  .option("--external-ip <address>", "additional address at which the nodes accept connections")
  .choice("--session-affinity <mode>", "None (default) or ClientIP", ["None", "ClientIP"])
  .with(overridesFlag)
  .with(manifestFlags)
  .with(createFlags)
  .examples("agent expose deployment web --port 80 --type NodePort");

type Options = OptionsOf<typeof syntax>;

export const exposeCommand = syntax.runs("non-destructive", expose);

async function expose(io: Io, words: readonly string[], options: Options): Promise<void> {
  const session = await openSession(io, options);
  const print = await createResultPrinter(io, options);
  // Here, --selector describes the Service.
  for (const chosen of await selectObjects(io, session, words, { ...options, selector: undefined })) {
    const object = withOverrides(serviceFor(await readObject(session, chosen), options), options);
    if (chosen.name.namespace !== session.namespace) object.metadata.namespace = chosen.name.namespace;
    await createObject(io, options, { object, command: "expose", outcome: "exposed", session, print });
  }
}

export function serviceFor(source: KubeObject, options: Partial<Options>): Draft<Service> {
  const { name = source.metadata.name, type, clusterIp: clusterIP, externalIp, sessionAffinity } = options;
  const selector = options.selector === undefined ? selectorOf(source) : parseLabels("--selector", options.selector);
  const labels = options.labels === undefined ? source.metadata.labels : parseLabels("--labels", options.labels);
  const ports = portsOf(source, options);
  if (ports.length === 0 && clusterIP !== "None")
    throw new UsageError(`${kindAndNameOf(source)} declares no ports; specify one with --port`);
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, ...(labels && { labels }) },
    spec: {
      ...(ports.length > 0 && { ports }),
      selector,
      type,
      clusterIP,
      sessionAffinity,
      ...(externalIp && { externalIPs: [externalIp] }),
    },
    status: { loadBalancer: {} },
  };
}

function selectorOf(source: KubeObject): Readonly<Record<string, string>> {
  const { selector } = (source as { spec?: { selector?: object } }).spec ?? {};
  let labels: object | undefined;
  if (source.kind === "Pod") labels = source.metadata.labels;
  else if (source.kind === "Service" || source.kind === "ReplicationController") labels = selector;
  else if (!(selector as LabelSelector | undefined)?.matchExpressions?.length)
    labels = (selector as LabelSelector | undefined)?.matchLabels;
  if (labels !== undefined && Object.keys(labels).length > 0) return labels as Record<string, string>;
  throw new UsageError(
    `${kindAndNameOf(source)} has no labels that a Service can select; specify them with --selector`,
  );
}

function portsOf(source: KubeObject, { port, targetPort, protocol }: Partial<Options>): ServicePort[] {
  const declared =
    source.kind === "Service"
      ? ((source as Draft<Service>).spec?.ports ?? [])
      : (podSpecOf(source as Draft<Pod>)?.containers ?? [])
          .flatMap(({ ports = [] }) => ports)
          .map((each) => ({ port: each.containerPort, protocol: each.protocol }));
  const numbers =
    port === undefined
      ? [...new Set(declared.map((each) => each.port))]
      : parseList([port]).map((text) => parsePort("--port", text));

  return numbers.flatMap((number, index) => {
    const matching = declared.filter((each) => each.port === number).map((each) => each.protocol ?? "TCP");
    const protocols = protocol || matching.length === 0 ? [protocol ?? "TCP"] : [...new Set(matching)];
    const name = `port-${index + 1}`;
    return protocols.map((each) => ({
      ...(numbers.length > 1 && { name }),
      ...(protocols.length > 1 && { name: `${name}-${each.toLowerCase()}` }),
      protocol: each,
      port: number,
      targetPort: targetPort === undefined ? number : parseIntOrString(targetPort),
    }));
  });
}
