import type { Draft } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Container } from "#api/types/core.v1.ts";
import { parseList } from "#cli/arguments/lists.ts";
import { parsePort, parseIntegerFlag } from "#cli/arguments/whole-number.ts";
import { createFlags, createObject } from "#cli/changes/create-object.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";

const syntax = defineCommand("deployment <name> [command...]", "create a Deployment")
  .alias("deploy")
  .usage("NAME --image IMAGE [flags] [-- COMMAND [ARGUMENT...]]")
  .repeatable("--image <name>", "container image; repeat it for several containers")
  .option("-r, --replicas <count>", "number of pods (default: 1)")
  .option("--port <number>", "port that the first container listens on")
  .with(createFlags)
  .examples("agent create deployment web --image nginx --replicas 3 --port 80");

type Options = OptionsOf<typeof syntax>;

export const createDeploymentCommand = syntax.runs("non-destructive", async (io, name, command, options) => {
  await createObject(io, options, { object: deploymentOf(name, command, options) });
});

function deploymentOf(
  name: string,
  command: readonly string[],
  { image, replicas = "1", port }: Options,
): Draft<Deployment> {
  const images = parseList(image);
  if (images.length === 0) throw new UsageError(`specify an image: agent create deployment ${name} --image nginx`);
  if (images.length > 1 && command.length > 0) throw new UsageError("a command needs exactly one --image");
  const containers = images.map((reference, index): Container => ({
    name: containerNameOf(reference),
    image: reference,
    ...(command.length > 0 && { command: [...command] }),
    ...(index === 0 && port !== undefined && { ports: [{ containerPort: parsePort("--port", port) }] }),
    resources: {},
  }));
  const labels = { app: name };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name, labels },
    spec: {
      replicas: parseIntegerFlag("--replicas", replicas),
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers } },
      strategy: {},
    },
    status: {},
  };
}

/** Returns `my-app` for `registry.example/team/my_app:1`. */
function containerNameOf(reference: string): string {
  const [repository = ""] = reference.split("/").at(-1)!.split(/[:@]/);
  return repository.replaceAll(/[_.]/g, "-");
}
