import { resourceReferences } from "#api/client/index.ts";
import type { TokenRequest } from "#api/types/authentication.v1.ts";
import { parseDuration } from "#cli/arguments/duration.ts";
import { openSession } from "#cli/connection/session.ts";
import { formatData } from "#cli/output/format.ts";
import { defineCommand } from "#cli/program/syntax.ts";

export const createTokenCommand = defineCommand(
  "token <serviceaccount>",
  "print a token for a ServiceAccount",
  'Print a token for a ServiceAccount. For a token that lets a node join, run "agent token create".',
)
  .option("--duration <time>", "how long the token is valid (default: 1h)")
  .repeatable("--audience <name>", "who accepts the token (default: the API server); repeatable")
  .outputs("json", "yaml")
  .kubectlConnected()
  .examples("agent create token reader --duration 8h")
  .runs("non-destructive", async (io, name, options) => {
    const expirationSeconds = Math.ceil(parseDuration(options.duration ?? "0s") / 1000) || undefined;
    const { client, namespace } = await openSession(io, options);
    const request: TokenRequest = {
      apiVersion: "authentication.k8s.io/v1",
      kind: "TokenRequest",
      metadata: {},
      spec: { audiences: [...options.audience], expirationSeconds },
    };
    const created = await client.createSubresource<TokenRequest>(
      resourceReferences.serviceAccounts,
      { namespace, name },
      "token",
      request,
    );
    io.out(options.output ? formatData(created, options.output) : `${created.status!.token}\n`);
  });
