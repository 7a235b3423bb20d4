/** `agent certificate`: decides on CertificateSigningRequests. `agent certs` manages the cluster's own certificates. */
import { resourceReferences } from "#api/client/index.ts";
import { openSession } from "../../connection/session.ts";
import { tryEach, UsageError } from "../../errors.ts";
import { createResultPrinter, resultOutputFlag } from "../../output/result-printer.ts";
import { defineCommand } from "../../program/syntax.ts";

const decisions = {
  approve: { type: "Approved", reason: "KubectlApprove", opposite: "Denied" },
  deny: { type: "Denied", reason: "KubectlDeny", opposite: "Approved" },
};

const decisionCommand = (verb: keyof typeof decisions) =>
  defineCommand(`${verb} <name...>`, `${verb} CertificateSigningRequests`)
    .with(resultOutputFlag)
    .kubectlConnected()
    .examples(`agent certificate ${verb} ann`)
    .runs("non-destructive", async (io, words, options) => {
      const { type, reason, opposite } = decisions[verb];
      const outcome = type.toLowerCase();
      const condition = {
        type,
        status: "True",
        reason,
        message: `This CSR was ${outcome} by kubectl certificate ${verb}.`,
      };
      const print = await createResultPrinter(io, options);
      const { client } = await openSession(io, options);

      await tryEach(words, async (word) => {
        const name = word.replace(/^(csr|certificatesigningrequest)[^/]*\//, "");
        const request = await client.get(resourceReferences.certificateSigningRequests, { name });
        const { conditions = [] } = request.status ?? {};
        if (conditions.some((each) => each.type === opposite))
          throw new UsageError(`the request ${name} is already ${opposite.toLowerCase()}; submit a new one`);
        if (conditions.some((each) => each.type === type)) return print(request, outcome);

        // An update, unlike a patch, fails if the request was replaced after it was read.
        const decided = { ...request, status: { ...request.status, conditions: [...conditions, condition] } };
        const write = { subresource: "approval", fieldManager: "kubectl" };
        print(await client.update(resourceReferences.certificateSigningRequests, decided, write), outcome);
      });
    });

export const certificateCommand = defineCommand("certificate", "approve or deny certificate requests").subcommands([
  decisionCommand("approve"),
  decisionCommand("deny"),
]);
