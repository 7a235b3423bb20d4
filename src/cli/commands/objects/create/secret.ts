import type { Draft } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { createFlags, createObject } from "#cli/changes/create-object.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { dataFlags, readDataSources } from "./data-sources.ts";

const generic = defineCommand("generic <name>", "create a Secret from values or files")
  .with(dataFlags)
  .option("--type <type>", "type of the Secret (default: Opaque)")
  .with(createFlags)
  .examples("agent create secret generic database --from-file password=password.txt")
  .runs("non-destructive", async (io, name, options) => {
    await createObject(io, options, { object: secretOf(name, options.type, await readDataSources(io, options)) });
  });

const tls = defineCommand("tls <name>", "create a Secret from a certificate and its private key")
  .option("--cert <file>", "PEM file with the certificate chain")
  .option("--key <file>", "PEM file with the private key")
  .with(createFlags)
  .examples("agent create secret tls shop-tls --cert shop.crt --key shop.key")
  .runs("non-destructive", async (io, name, options) => {
    const data = new Map([
      ["tls.crt", await readPem(io, "--cert", options.cert, "CERTIFICATE")],
      ["tls.key", await readPem(io, "--key", options.key, "PRIVATE KEY")],
    ]);
    await createObject(io, options, { object: secretOf(name, "kubernetes.io/tls", data) });
  });

const dockerRegistry = defineCommand("docker-registry <name>", "create a Secret for pulling from a private registry")
  .optionWithDefault("--docker-server <server>", "the registry", "https://index.docker.io/v1/")
  .option("--docker-username <name>", "user name for the registry")
  .option("--docker-password <password>", "password or token for the registry")
  .option("--docker-email <address>", "email address")
  .with(createFlags)
  .examples(
    'agent create secret docker-registry pull --docker-server registry.example --docker-username ci --docker-password "$TOKEN"',
  )
  .runs("non-destructive", async (io, name, options) => {
    const { dockerServer: server, dockerUsername: username, dockerPassword: password, dockerEmail: email } = options;
    if (!username || !password) throw new UsageError("specify both --docker-username and --docker-password");
    const encoder = new TextEncoder();
    const auth = encoder.encode(`${username}:${password}`).toBase64();
    const config = JSON.stringify({ auths: { [server]: { username, password, email, auth } } });
    const data = new Map([[".dockerconfigjson", encoder.encode(config)]]);
    await createObject(io, options, { object: secretOf(name, "kubernetes.io/dockerconfigjson", data) });
  });

export const createSecretCommand = defineCommand("secret", "create a Secret").subcommands([
  generic,
  tls,
  dockerRegistry,
]);

function secretOf(name: string, type: string | undefined, values: ReadonlyMap<string, Uint8Array>): Draft<Secret> {
  const data = Object.fromEntries(Array.from(values, ([key, bytes]) => [key, bytes.toBase64()]));
  return {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name },
    ...(values.size > 0 && { data }),
    ...(type && { type }),
  };
}

async function readPem(io: Io, flag: string, path: string | undefined, label: string): Promise<Uint8Array> {
  if (path === undefined) throw new UsageError("specify both --cert and --key");
  const bytes = await io.files.readBytes(path);
  if (new TextDecoder().decode(bytes).includes(`${label}-----`)) return bytes;
  throw new UsageError(`${flag}: ${path} does not contain a PEM-encoded ${label.toLowerCase()}`);
}
