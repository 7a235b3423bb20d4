/** `agent auth can-i`: asks the API server's authorizer what the caller, or an impersonated user, may do. */
import type {
  SelfSubjectAccessReviewSpec,
  SubjectAccessReviewStatus,
  SubjectRulesReviewStatus,
} from "#api/types/authorization.v1.ts";
import type { RestMapper } from "#cli/connection/discovery.ts";
import { openSession, type Session } from "#cli/connection/session.ts";
import { withGroup } from "#cli/describe/policies.ts";
import { UsageError } from "#cli/errors.ts";
import { formatData } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { oneLine } from "#cli/output/text.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { printWarning } from "#cli/terminal/progress.ts";
import { readJson } from "#lib/base/index.ts";
import { resourceVerbs } from "../../objects/create/role.ts";

const syntax = defineCommand(
  "can-i [verb] [resource]",
  "check whether an action is allowed",
  "Check whether an action is allowed. Exits with 0 if it is, and with 1 otherwise.",
)
  .usage("VERB TYPE[/NAME]|/PATH [flags]")
  .option("--subresource <name>", "subresource, such as log or scale")
  .option("-A, --all-namespaces", "check the action in all namespaces")
  .option("--list", "list all allowed actions in the namespace")
  .option("-q, --quiet", "print nothing")
  .outputs("json", "yaml")
  .kubectlConnected()
  .examples("agent auth can-i create deployments", "agent auth can-i --list --as system:serviceaccount:default:ci");

type Options = OptionsOf<typeof syntax>;

export const canICommand = syntax.runs("non-destructive", canI);

async function canI(io: Io, verb: string | undefined, target: string | undefined, options: Options): Promise<number> {
  if (options.list ? verb !== undefined : target === undefined)
    throw new UsageError("specify either a verb and a resource, or --list, as in: agent auth can-i get pods");
  const session = await openSession(io, options);
  const { output } = options;
  if (verb === undefined || target === undefined) {
    const spec = { namespace: session.namespace };
    const status = await review<SubjectRulesReviewStatus>(session, "SelfSubjectRulesReview", spec);
    if (status.incomplete) io.error(`Warning: the list may be incomplete: ${oneLine(status.evaluationError ?? "")}\n`);
    io.out(output ? formatData(status, output) : formatRules(status));
    return 0;
  }
  const spec = target.startsWith("/")
    ? { nonResourceAttributes: { verb, path: target } }
    : await resourceSpecOf(io, session, verb, target, options);
  const status = await review<SubjectAccessReviewStatus>(session, "SelfSubjectAccessReview", spec);
  const denial = ["no", status.reason, status.evaluationError].filter(Boolean).join(" - ");
  if (!options.quiet) io.out(output ? formatData(status, output) : `${status.allowed ? "yes" : oneLine(denial)}\n`);
  return status.allowed ? 0 : 1;
}

async function resourceSpecOf(
  io: Io,
  session: Session,
  verb: string,
  target: string,
  { subresource, allNamespaces }: Options,
): Promise<SelfSubjectAccessReviewSpec> {
  const [type = "", name] = target.split("/");
  const known = type === "*" ? { group: "*", plural: "*", namespaced: true } : find(await session.catalogue(), type);
  // RBAC rules can name resources that discovery does not list, such as users.
  if (known === undefined) io.error(`Warning: the server doesn't have a resource type '${oneLine(type)}'\n`);
  const { group = "", plural: resource = type, namespaced = true } = known ?? {};
  if (!namespaced && !allNamespaces)
    printWarning(io, `resource '${resource}' is not namespace scoped${group && ` in group '${group}'`}`);
  if (!resourceVerbs.has(verb)) printWarning(io, `verb '${verb}' is not a known verb`);
  const namespace = allNamespaces || !namespaced ? undefined : session.namespace;
  return { resourceAttributes: { verb, group, resource, subresource, name, namespace } };
}

function find(catalogue: RestMapper, type: string) {
  try {
    const [resource, ...others] = catalogue.resolve(type);
    return others.length === 0 ? resource : undefined;
  } catch {
    return undefined;
  }
}

async function review<Status>({ client }: Session, kind: string, spec: object): Promise<Status> {
  const apiVersion = "authorization.k8s.io/v1";
  const headers = { "Content-Type": "application/json" };
  const body = JSON.stringify({ apiVersion, kind, spec });
  const response = await client.raw(`/apis/${apiVersion}/${kind.toLowerCase()}s`, { method: "POST", headers, body });
  return ((await readJson(response)) as { status: Status }).status;
}

/** Prints one row per resource or path, with the verbs from all rules that mention it. */
function formatRules({ resourceRules, nonResourceRules }: SubjectRulesReviewStatus): string {
  const grants = [
    ...resourceRules.flatMap(({ apiGroups = [], resources = [], resourceNames = [], verbs }) =>
      apiGroups.flatMap((group) =>
        resources.flatMap((resource) => {
          const type = withGroup(resource, group);
          const names = resourceNames.length > 0 ? resourceNames : [""];
          return names.map((name) => ({ cells: [type, "[]", `[${name}]`], verbs }));
        }),
      ),
    ),
    ...nonResourceRules.flatMap(({ nonResourceURLs = [], verbs }) =>
      nonResourceURLs.toSorted().map((path) => ({ cells: ["", `[${path}]`, "[]"], verbs })),
    ),
  ];
  const rows = Array.from(Map.groupBy(grants, ({ cells }) => cells.join()).values(), (same) => [
    ...same[0].cells,
    `[${[...new Set(same.flatMap(({ verbs }) => verbs))].join(" ")}]`,
  ]);
  return formatTable(["Resources", "Non-Resource URLs", "Resource Names", "Verbs"], rows);
}
