import type { Draft } from "#api/index.ts";
import type { Service, ServicePort, ServiceSpec } from "#api/types/core.v1.ts";
import { parseList } from "#cli/arguments/lists.ts";
import { parseIntOrString, parsePort } from "#cli/arguments/whole-number.ts";
import { createFlags, createObject } from "#cli/changes/create-object.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand, defineFlags, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";

const serviceFlags = defineFlags()
  .repeatable("--tcp <port:target>", "a port, and the pods' port if it differs; repeatable")
  .with(createFlags);

const clusterIp = defineCommand("clusterip <name>", "create a Service that is reachable inside the cluster")
  .option("--clusterip <address>", "cluster IP, or None for a headless Service")
  .with(serviceFlags)
  .examples("agent create service clusterip web --tcp 80:8080")
  .runs("non-destructive", (io, name, options) =>
    createService(io, name, options, { type: "ClusterIP", clusterIP: options.clusterip }),
  );

const nodePort = defineCommand("nodeport <name>", "create a Service with a port on every node")
  .option("--node-port <number>", "port on the nodes (default: a free one)")
  .with(serviceFlags)
  .examples("agent create service nodeport web --tcp 80:8080 --node-port 30080")
  .runs("non-destructive", (io, name, options) => createService(io, name, options, { type: "NodePort" }));

const loadBalancer = defineCommand("loadbalancer <name>", "create a Service with an external address")
  .with(serviceFlags)
  .examples("agent create service loadbalancer web --tcp 8080")
  .runs("non-destructive", (io, name, options) => createService(io, name, options, { type: "LoadBalancer" }));

const externalName = defineCommand("externalname <name>", "create a DNS alias for an external host")
  .option("--external-name <host>", "the external host")
  .with(serviceFlags)
  .examples("agent create service externalname db --external-name db.example.com")
  .runs("non-destructive", (io, name, options) => {
    if (!options.externalName) throw new UsageError("specify the host with --external-name");
    return createService(io, name, options, { type: "ExternalName", externalName: options.externalName });
  });

export const createServiceCommand = defineCommand("service", "create a Service for the pods labeled app=NAME")
  .alias("svc")
  .subcommands([clusterIp, nodePort, loadBalancer, externalName]);

type Options = OptionsOf<typeof serviceFlags> & { readonly nodePort?: string };

async function createService(io: Io, name: string, options: Options, spec: ServiceSpec): Promise<void> {
  const ports = parseList(options.tcp).map((text) => portOf(text, options));
  if (ports.length === 0 && spec.clusterIP !== "None" && spec.type !== "ExternalName")
    throw new UsageError("specify a port, as in --tcp 80:8080");

  const labels = { app: name };
  const object: Draft<Service> = {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, labels },
    spec: { ...spec, ...(ports.length > 0 && { ports }), selector: labels },
    status: { loadBalancer: {} },
  };
  await createObject(io, options, { object });
}

function portOf(text: string, options: Options): ServicePort {
  const [port = "", target = port] = text.split(":");
  return {
    name: text.replaceAll(":", "-"),
    protocol: "TCP",
    port: parsePort("--tcp", port),
    targetPort: parseIntOrString(target),
    ...(options.nodePort && { nodePort: parsePort("--node-port", options.nodePort) }),
  };
}
