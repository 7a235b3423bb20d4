/** The subcommands of `agent config` that only read. */
import { readFileSync } from "node:fs";
import { findKubeconfigEntry, type Kubeconfig, type KubeconfigEntry, mergeKubeconfigs } from "#api/client/index.ts";
import { withAbsolutePaths } from "#api/client/io.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { templateOf, templateFormats } from "#cli/output/template.ts";
import { defineCommand, kubeconfigFlags } from "#cli/program/syntax.ts";
import { compare } from "#lib/base/index.ts";
import { mergeFiles, readFiles, requireCurrentContext, requireEntry } from "./files.ts";

const view = defineCommand("view", "print the kubeconfig, without its secrets")
  .option("--minify", "print only the current context")
  .option("--raw", "include certificates, keys and tokens")
  .option("--flatten", "like --raw, and embed the certificate and key files")
  .outputs("yaml", "json", ...templateFormats)
  .with(kubeconfigFlags)
  .examples("agent config view --minify")
  .runs("non-destructive", async (io, options) => {
    const { flatten, raw, output } = options;
    const template = await templateOf(io, options);
    const files = await readFiles(options.kubeconfig);
    const all = mergeKubeconfigs(files.map(({ config, path }) => (flatten ? withAbsolutePaths(config, path) : config)));
    const config = options.minify ? minify(all, options.context ?? requireCurrentContext(files)) : all;

    for (const { cluster, user } of [...config.clusters, ...config.users]) {
      if (flatten) embedFiles(cluster ?? user ?? {});
      else if (!raw) redact(cluster ?? user ?? {});
    }

    const listOf = (entries: readonly KubeconfigEntry[]) => (entries.length === 0 ? null : byName(entries));
    const document = {
      kind: "Config",
      apiVersion: "v1",
      clusters: listOf(config.clusters),
      users: listOf(config.users),
      contexts: listOf(config.contexts),
      "current-context": config["current-context"],
    };
    io.out(template?.(document) ?? formatData(document, output === "json" ? "json" : "yaml"));
  });

function minify(config: Kubeconfig, name: string): Kubeconfig {
  const context = findKubeconfigEntry(config, "context", name);
  return {
    "current-context": name,
    contexts: [{ name, context }],
    clusters: config.clusters.filter((each) => each.name === context["cluster"]),
    users: config.users.filter((each) => each.name === context["user"]),
  };
}

const pemFields = ["certificate-authority", "client-certificate", "client-key"];

function embedFiles(fields: Record<string, unknown>): void {
  for (const name of pemFields) {
    const path = fields[name];
    if (path && typeof path === "string") fields[`${name}-data`] = readFileSync(path, "base64");
    delete fields[name];
  }
}

function redact(fields: Record<string, unknown>): void {
  for (const name of pemFields) fields[`${name}-data`] &&= "DATA+OMITTED";
  for (const name of ["token", "password"]) fields[name] &&= "REDACTED";
}

const byName = (entries: readonly KubeconfigEntry[]) => entries.toSorted((a, b) => compare(a.name, b.name));

const currentContext = defineCommand("current-context", "print the name of the current context")
  .with(kubeconfigFlags)
  .examples("agent config current-context")
  .runs("non-destructive", async (io, { kubeconfig }) =>
    io.out(`${requireCurrentContext(await readFiles(kubeconfig))}\n`),
  );

const getContexts = defineCommand("get-contexts [name...]", "list the contexts")
  .option("--no-headers", "do not print column headers")
  .outputs("table", "json", "yaml", "name")
  .with(kubeconfigFlags)
  .examples("agent config get-contexts")
  .runs("non-destructive", async (io, names, { kubeconfig, output, headers }) => {
    const files = await readFiles(kubeconfig);
    const config = mergeFiles(files);
    const chosen = names.length > 0 ? names.map((name) => requireEntry(files, "context", name).entry) : config.contexts;
    const contexts = byName(chosen).map((each) => ({ ...each, current: each.name === config["current-context"] }));
    if (isDataFormat(output)) return io.out(formatData(contexts, output));
    if (output === "name") return io.out(contexts.map(({ name }) => `${name}\n`).join(""));

    const rows = contexts.map(({ current, name, context }) => [
      current ? "*" : "",
      name,
      ...["cluster", "user", "namespace"].map((key) => (context?.[key] as string | undefined) ?? ""),
    ]);
    io.out(formatTable(["CURRENT", "NAME", "CLUSTER", "AUTHINFO", "NAMESPACE"], rows, { showHead: headers }));
  });

const getNames = (list: "clusters" | "users") =>
  defineCommand(`get-${list}`, `list the ${list}`)
    .with(kubeconfigFlags)
    .examples(`agent config get-${list}`)
    .runs("non-destructive", async (io, { kubeconfig }) => {
      const rows = byName(mergeFiles(await readFiles(kubeconfig))[list]).map(({ name }) => [name]);
      io.out(formatTable(["NAME"], rows));
    });

export const viewCommands = [view, currentContext, getContexts, getNames("clusters"), getNames("users")];
