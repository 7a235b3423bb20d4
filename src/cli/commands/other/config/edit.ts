/** The subcommands of `agent config` that change a kubeconfig. */
import { readFileSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import { type KubeconfigEntry, type KubeconfigEntryKind, kubeconfigEntryKinds } from "#api/client/index.ts";
import { UnsupportedError, UsageError } from "#cli/errors.ts";
import { defineCommand, kubeconfigFlags } from "#cli/program/syntax.ts";
import {
  findEntry,
  type KubeconfigFile,
  type KubeconfigFiles,
  readFiles,
  readOrStartFiles,
  requireCurrentContext,
  requireEntry,
  writeFile,
} from "./files.ts";

const useContext = defineCommand("use-context <name>", "set the current context")
  .alias("use")
  .with(kubeconfigFlags)
  .examples("agent config use-context staging")
  .runs("destructive", async (io, name, { kubeconfig }) => {
    const files = await readFiles(kubeconfig);
    requireEntry(files, "context", name);
    setCurrentContext(files[0], name);
    io.out(`Switched to context ${JSON.stringify(name)}.\n`);
  });

const setContext = defineCommand("set-context [name]", "create or change a context")
  .option("--current", "change the current context")
  .option("--cluster <name>", "cluster of the context")
  .option("--user <name>", "user of the context")
  .with(kubeconfigFlags)
  .examples("agent config set-context --current --namespace shop")
  .runs("destructive", async (io, given, { kubeconfig, current, cluster, user, namespace }) => {
    if (!given === !current) throw new UsageError("specify either the name of a context, or --current");
    const files = await readOrStartFiles(kubeconfig);
    const name = given ?? requireCurrentContext(files);
    const outcome = findEntry(files, "context", name) ? "modified" : "created";
    setFields(files, "context", name, () => ({ cluster, user, namespace }));
    io.out(`Context ${JSON.stringify(name)} ${outcome}.\n`);
  });

const setCluster = defineCommand("set-cluster <name>", "create or change a cluster")
  .option("--server <url>", "address of the API server")
  .option("--certificate-authority <file>", "PEM file with the cluster's CA")
  .option("--embed-certs", "copy the file's content into the kubeconfig")
  .option("--insecure-skip-tls-verify", "do not verify the server's certificate")
  .option("--no-insecure-skip-tls-verify", "verify it again")
  .with(kubeconfigFlags)
  .examples("agent config set-cluster home --server https://m1:6443 --certificate-authority ca.crt")
  .runs("destructive", async (io, name, options) => {
    const { server, certificateAuthority: ca, insecureSkipTlsVerify: isInsecure } = options;
    if (ca && isInsecure) throw new UsageError("specify either --certificate-authority or --insecure-skip-tls-verify");
    setFields(await readOrStartFiles(options.kubeconfig), "cluster", name, (file) => ({
      server,
      "insecure-skip-tls-verify": ca ? false : isInsecure,
      ...pemFields(file, "certificate-authority", isInsecure ? "" : ca, options),
    }));
    io.out(`Cluster ${JSON.stringify(name)} set.\n`);
  });

const setCredentials = defineCommand("set-credentials <name>", "create or change a user")
  .option("--client-certificate <file>", "PEM file with the user's certificate")
  .option("--client-key <file>", "PEM file with its private key")
  .option("--embed-certs", "copy the files' content into the kubeconfig")
  .option("--token <token>", "bearer token")
  .option("--username <name>", "user name for basic authentication, which only other clients use")
  .option("--password <password>", "its password")
  .with(kubeconfigFlags)
  .examples("agent config set-credentials ann --client-certificate ann.crt --client-key ann.key")
  .runs("destructive", async (io, name, options) => {
    const { token, username, password } = options;
    if (token && (username || password)) throw new UsageError("specify either --token, or --username and --password");
    setFields(await readOrStartFiles(options.kubeconfig), "user", name, (file) => ({
      token: username || password ? "" : token,
      username: token ? "" : username,
      password: token ? "" : password,
      ...pemFields(file, "client-certificate", options.clientCertificate, options),
      ...pemFields(file, "client-key", options.clientKey, options),
    }));
    io.out(`User ${JSON.stringify(name)} set.\n`);
  });

const renameContext = defineCommand("rename-context <name> <new-name>", "rename a context")
  .with(kubeconfigFlags)
  .examples("agent config rename-context kubun home")
  .runs("destructive", async (io, name, newName, { kubeconfig }) => {
    const files = await readFiles(kubeconfig);
    const { file, entry } = requireEntry(files, "context", name);
    if (findEntry(files, "context", newName))
      throw new UsageError(`the context ${JSON.stringify(newName)} already exists; choose another name`);

    entry.name = newName;
    writeFile(file);
    for (const each of files) if (each.config["current-context"] === name) setCurrentContext(each, newName);
    io.out(`Context ${JSON.stringify(name)} renamed to ${JSON.stringify(newName)}.\n`);
  });

const deleteCommand = (kind: KubeconfigEntryKind) =>
  defineCommand(`delete-${kind} <name>`, `remove a ${kind} from the kubeconfig`)
    .with(kubeconfigFlags)
    .examples(`agent config delete-${kind} staging`)
    .runs("destructive", async (io, name, { kubeconfig }) => {
      const { path, config } = deleteEntry(await readFiles(kubeconfig), kind, name);
      if (kind === "context" && config["current-context"] === name)
        io.error('This was the current context; choose another with "agent config use-context".\n');
      io.out(`deleted ${kind} ${name} from ${path}\n`);
    });

const unset = defineCommand("unset <property>", "remove an entry, or a context's namespace")
  .with(kubeconfigFlags)
  .examples("agent config unset users.ann", "agent config unset contexts.home.namespace")
  .runs("destructive", async (io, property, { kubeconfig }) => {
    const files = await readFiles(kubeconfig);
    const [, list, name = "", namespace] = /^(\w+)\.(.+?)(\.namespace)?$/.exec(property) ?? [];
    const kind = kubeconfigEntryKinds.find((each) => `${each}s` === list);

    if (property === "current-context") setCurrentContext(files[0], "");
    else if (kind === undefined || !findEntry(files, kind, name))
      throw new UnsupportedError(`${property} is not an entry of the kubeconfig, or a context's namespace`);
    else if (namespace) setFields(files, kind, name, () => ({ namespace: "" }));
    else deleteEntry(files, kind, name);
    io.out(`Property ${JSON.stringify(property)} unset.\n`);
  });

export const editCommands = [
  useContext,
  setContext,
  setCluster,
  setCredentials,
  renameContext,
  ...kubeconfigEntryKinds.map(deleteCommand),
  unset,
];

/** `undefined` keeps a field, and an empty string or `false` removes it. */
type FieldChanges = Readonly<Record<string, string | boolean | undefined>>;

/** Changes an entry in the file that defines it, or adds the entry to the first file. */
function setFields(
  files: KubeconfigFiles,
  kind: KubeconfigEntryKind,
  name: string,
  changesFor: (file: KubeconfigFile) => FieldChanges,
): void {
  const found = findEntry(files, kind, name);
  const file = found?.file ?? files[0];
  const entry: KubeconfigEntry = found?.entry ?? { name };
  if (!found) file.config[`${kind}s`].push(entry);

  const fields = (entry[kind] ??= {});
  for (const [field, value] of Object.entries(changesFor(file))) {
    if (value) fields[field] = value;
    else if (value !== undefined) delete fields[field];
  }
  writeFile(file);
}

/** Embeds a PEM file or refers to it. As in kubectl, the path is relative if it is in the kubeconfig's directory. */
function pemFields(
  file: KubeconfigFile,
  field: string,
  path: string | undefined,
  { embedCerts }: { readonly embedCerts?: boolean },
): FieldChanges {
  if (!path) return { [field]: path, [`${field}-data`]: path };
  if (embedCerts) return { [field]: "", [`${field}-data`]: readFileSync(path, "base64") };
  const inside = relative(dirname(file.path), path);
  return { [field]: inside.startsWith("..") ? resolve(path) : inside, [`${field}-data`]: "" };
}

function deleteEntry(files: KubeconfigFiles, kind: KubeconfigEntryKind, name: string): KubeconfigFile {
  const { file, entry } = requireEntry(files, kind, name);
  file.config[`${kind}s`] = file.config[`${kind}s`].filter((each) => each !== entry);
  writeFile(file);
  return file;
}

function setCurrentContext({ path, config }: KubeconfigFile, name: string): void {
  writeFile({ path, config: { ...config, "current-context": name } });
}
