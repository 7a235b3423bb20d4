import { groupVersion } from "#api/index.ts";
import { readJson } from "#lib/base/index.ts";
import { openSession } from "../../connection/session.ts";
import { type OpenApiSchemas, SchemaExplainer } from "../../describe/schema.ts";
import { UsageError } from "../../errors.ts";
import { formatData } from "../../output/format.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand("explain <type>", "describe the fields of a resource type")
  .usage("TYPE[.FIELD...] [flags]")
  .option("--recursive", "list all nested fields, without descriptions")
  .option("--api-version <version>", "API version to describe, such as autoscaling/v1")
  .outputs("json", "yaml")
  .kubectlConnected()
  .examples("agent explain pod.spec.containers", "agent explain deployment.spec.strategy --recursive");

export const explainCommand = syntax.runs("non-destructive", explain);

async function explain(io: Io, argument: string, options: OptionsOf<typeof syntax>): Promise<void> {
  const [type = "", ...path] = argument.replace(/\.$/, "").split(".");
  const session = await openSession(io, options);
  const catalogue = await session.catalogue();
  const [preferred, ...others] = catalogue.resolve(type);
  if (others.length > 0) throw new UsageError(`${type} is a category; specify one resource type, such as pods`);
  const resource =
    options.apiVersion === undefined ? preferred! : catalogue.forKind(options.apiVersion, preferred!.kind);
  const response = await session.client.raw(`/openapi/v3/${resource.group ? "apis" : "api"}/${groupVersion(resource)}`);
  const { components } = (await readJson(response)) as { components: { schemas: OpenApiSchemas } };
  const explainer = new SchemaExplainer(components.schemas, resource);
  const { output, recursive = false } = options;
  io.out(output === undefined ? explainer.format(path, recursive) : formatData(explainer.schemaAt(path), output));
}
