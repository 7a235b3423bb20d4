import type { Draft } from "#api/index.ts";
import type { HTTPIngressPath, Ingress, IngressBackend, IngressTLS } from "#api/types/networking.v1.ts";
import { parseKeyValueFlag } from "#cli/arguments/lists.ts";
import { createFlags, createObject } from "#cli/changes/create-object.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";

const syntax = defineCommand("ingress <name>", "create an Ingress")
  .alias("ing")
  .repeatable("--rule <rule>", "HOST/PATH=SERVICE:PORT[,tls[=SECRET]], where a final * matches a prefix; repeatable")
  .option("--class <name>", "IngressClass (default: the cluster's default)")
  .option("--default-backend <service:port>", "receives the requests that match no rule")
  .repeatable("--annotation <key=value>", "annotation; repeatable")
  .with(createFlags)
  .examples("agent create ingress shop --rule 'shop.example.com/*=web:80'");

export const createIngressCommand = syntax.runs("non-destructive", async (io, name, options) => {
  await createObject(io, options, { object: ingressOf(name, options) });
});

function ingressOf(name: string, options: OptionsOf<typeof syntax>): Draft<Ingress> {
  const parsed = options.rule.map(parseRule);
  if (parsed.length === 0 && !options.defaultBackend) throw new UsageError("specify --rule or --default-backend");

  const annotations = options.annotation.map((text) => parseKeyValueFlag("--annotation", text));
  const byHost = Map.groupBy(parsed, ({ host }) => host);
  const rules = Array.from(byHost, ([host, same]) => ({
    ...(host && { host }),
    http: { paths: same.map(({ path }) => path) },
  }));
  const tls = tlsOf([...byHost.values()].flatMap((same) => same.find(({ hasTls }) => hasTls) ?? []));
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "Ingress",
    metadata: { name, ...(annotations.length > 0 && { annotations: Object.fromEntries(annotations) }) },
    spec: {
      ingressClassName: options.class,
      ...(options.defaultBackend && { defaultBackend: parseBackend(options.defaultBackend) }),
      ...(tls.length > 0 && { tls }),
      ...(rules.length > 0 && { rules }),
    },
    status: { loadBalancer: {} },
  };
}

interface Rule {
  /** Empty for all hosts. */
  readonly host: string;
  readonly path: HTTPIngressPath;
  readonly hasTls: boolean;
  readonly secretName: string | undefined;
}

function parseRule(text: string): Rule {
  const [, host = "", path, star, backend, tls, secretName] =
    /^([\w*.-]*)(\/[^=,]*?)(\*)?=([^,]+)(,tls(?:=(.+))?)?$/.exec(text) ?? [];
  if (backend === undefined)
    throw new UsageError(`--rule takes HOST/PATH=SERVICE:PORT[,tls[=SECRET]], not ${JSON.stringify(text)}`);
  const pathType = star ? "Prefix" : "Exact";
  return { host, path: { path, pathType, backend: parseBackend(backend) }, hasTls: tls !== undefined, secretName };
}

function parseBackend(text: string): IngressBackend {
  const [, name, port = ""] = /^([^:]+):([^:]+)$/.exec(text) ?? [];
  if (name === undefined) throw new UsageError(`write a backend as SERVICE:PORT, not ${JSON.stringify(text)}`);
  return { service: { name, port: /^\d+$/.test(port) ? { number: Number(port) } : { name: port } } };
}

/** Returns one entry for each Secret. */
function tlsOf(rules: readonly Rule[]): IngressTLS[] {
  return [...Map.groupBy(rules, ({ secretName }) => secretName)].flatMap(([secretName, same]) => {
    const hosts = same.map(({ host }) => host).filter(Boolean);
    if (hosts.length > 0) return { hosts, secretName };
    return secretName ? { secretName } : [];
  });
}
