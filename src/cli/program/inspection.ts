/** Commands that show what happens in a cluster, and why. */
import type { Io } from "../terminal/io.ts";
import type { AgentCommand } from "./command.ts";

/** `agent --help` lists the commands in this order. */
export const inspectionCommands = [
  defineLogs,
  defineExec,
  defineAttach,
  defineDebug,
  defineCopy,
  definePortForward,
  defineEvents,
  defineTop,
  defineHistory,
  definePlan,
  defineDashboard,
];

function defineLogs(program: AgentCommand, io: Io): void {
  program
    .define("logs [pod] [container]", "print the logs of containers")
    .option("-f, --follow", "print new lines until interrupted")
    .option("-c, --container <name>", "container (default: the first)")
    .option("--all-containers", "of all containers")
    .option("-l, --selector <selector>", "of all pods a label selector matches")
    .option("--prefix", "prefix each line with its pod and container")
    .option("-p, --previous", "logs of the previous run of the container")
    .option("--tail <lines>", "only the last lines (default: all; 10 with -l)")
    .option("--since <duration>", "only lines newer than this, e.g. 5m")
    .option("--timestamps", "prefix each line with its time")
    .connected()
    .examples("agent logs web-1", "agent logs -f deploy/web --tail 20", "agent logs -l app=web --prefix -f")
    .runs(async (words, options) => (await import("../commands/logs.ts")).logs(io, words, options));
}

function defineExec(program: AgentCommand, io: Io): void {
  program
    .define(
      "exec <pod> [command...]",
      "run a command in a container",
      "Run a command in a container. The exit code is that of the command.",
    )
    .usage("[flags] POD -- COMMAND [ARGUMENT...]")
    .option("-c, --container <name>", "container (default: the first)")
    .option("-i, --stdin", "pass standard input to the command")
    .option("-t, --tty", "use a terminal")
    .connected()
    .examples(
      "agent exec web-1 -- cat /etc/hosts",
      "agent exec -it deploy/web -- sh",
      "agent exec -i web-1 -- tar x < files.tar",
    )
    .showHelpAfterError("Put -- before the command: agent exec web-1 -- ls -l")
    .runs(async (words, options) => (await import("../commands/exec.ts")).exec(io, words, options));
}

function defineAttach(program: AgentCommand, io: Io): void {
  program
    .define("attach <pod>", "connect to the program of a container")
    .option("-c, --container <name>", "container (default: the first)")
    .option("-i, --stdin", "pass standard input to the program")
    .option("-t, --tty", "use a terminal")
    .option("-q, --quiet", "print only the output of the program")
    .connected()
    .examples("agent attach web-1", "agent attach -it web-1 -c debugger")
    .runs(async (words, options) => (await import("../commands/exec.ts")).attach(io, words, options));
}

function defineDebug(program: AgentCommand, io: Io): void {
  program
    .define(
      "debug <pod> [command...]",
      "start tools in a pod or on a node",
      "Start a container with tools in a running pod, in a copy of a pod, or on a node, whose files are at /host.",
    )
    .usage("[flags] POD|node/NAME [-- COMMAND [ARGUMENT...]]")
    .option("--image <name>", "image with the tools")
    .choice("--image-pull-policy <policy>", "Always, IfNotPresent or Never", ["Always", "IfNotPresent", "Never"])
    .option("-c, --container <name>", "name of the new container, or the container of the copy that changes")
    .option("--target <container>", "share the processes of this container")
    .option("-i, --stdin", "pass standard input to the container")
    .option("-t, --tty", "use a terminal")
    .option("--attach", "wait for the container and connect to it (default with -i)")
    .option("--no-attach", "return at once")
    .repeatable("--env <name=value>", "environment variable; repeatable")
    .option("--arguments-only", "keep the entry point of the image")
    .choice("--profile <name>", "general (default), baseline, restricted, netadmin or sysadmin", [
      "general",
      "baseline",
      "restricted",
      "netadmin",
      "sysadmin",
    ])
    .option("--copy-to <name>", "create a copy of the pod, without labels and probes")
    .repeatable("--set-image <container=image>", "another image for a container of the copy; * for all")
    .option("--same-node", "run the copy on the node of the pod")
    .option("--share-processes", "the containers of the copy see each other's processes (default)")
    .option("--no-share-processes", "they do not")
    .option("-q, --quiet", "print only the output of the container")
    .connected()
    .examples(
      "agent debug -it web-1 --image busybox --target web",
      "agent debug -it web-1 --copy-to web-copy -c web -- sh",
      "agent debug -it node/n1 --image busybox",
    )
    .runs(async (words, options) => (await import("../commands/debug.ts")).debug(io, words, options));
}

function defineCopy(program: AgentCommand, io: Io): void {
  program
    .define(
      "cp <source> <destination>",
      "copy files to and from a container",
      "Copy a file or folder. One side is [NAMESPACE/]POD:PATH, whose image must have tar. A destination that is a " +
        "folder receives the source; FOLDER/. copies only the contents. Links in a container are not copied.",
    )
    .option("-c, --container <name>", "container (default: the first)")
    .option("--no-preserve", "files in the container do not get the local permissions")
    .connected()
    .examples("agent cp web-1:/var/log/app logs", "agent cp site/. shop/web-1:/srv/www")
    .runs(async (words, options) => (await import("../commands/cp.ts")).copy(io, words, options));
}

function definePortForward(program: AgentCommand, io: Io): void {
  program
    .define("port-forward <pod> [ports...]", "lead local ports to a pod, until interrupted")
    .usage("[flags] POD|TYPE/NAME [LOCAL:]REMOTE...")
    .option("--address <list>", "local addresses, with commas (default: localhost)")
    .connected()
    .examples(
      "agent port-forward web-1 8080",
      "agent port-forward svc/web 8080:80",
      "agent port-forward deploy/web :http",
    )
    .runs(async (words, options) => (await import("../commands/port-forward.ts")).portForward(io, words, options));
}

function defineEvents(program: AgentCommand, io: Io): void {
  program
    .define("events", "list events, oldest first")
    .option("--for <object>", "only about one object: pod/web-1")
    .option("--types <types>", "only of these types: Warning,Normal")
    .option("-A, --all-namespaces", "of all namespaces")
    .option("-w, --watch", "print new events until interrupted")
    .option("--no-headers", "no column headings")
    .outputs("table", "json", "yaml")
    .connected()
    .examples("agent events --types Warning", "agent events --for pod/web-1 -w")
    .runs(async (_words, options) => (await import("../commands/events.ts")).events(io, options));
}

function defineTop(program: AgentCommand, io: Io): void {
  program
    .define("top [nodes|pods]", "show the CPU and memory in use")
    .option("-A, --all-namespaces", "pods of all namespaces")
    .option("--since <duration>", "the course over this time, up to 6h")
    .outputs("table", "json", "yaml")
    .connected()
    .examples("agent top", "agent top pods -A --since 1h")
    .runs(async (words, options) => (await import("../commands/top.ts")).top(io, words, options));
}

function defineHistory(program: AgentCommand, io: Io): void {
  const history = program.define("history", "show earlier versions of objects").helpCommand(false);
  const load = () => import("../commands/history.ts");
  history
    .define("list <kind/name>", "list the versions of an object, also a deleted one")
    .option("--limit <number>", "number of versions (default: 20)")
    .outputs("table", "json", "yaml")
    .connected()
    .examples("agent history list deploy/web", "agent history list pod/web-1 --limit 100 -o yaml")
    .runs(async (words, options) => (await load()).listHistory(io, words, options));
  history
    .define("diff <kind/name>", "show the last change, or that between two moments")
    .option("--from <moment>", "a revision, a time, or an age (10m)")
    .option("--to <moment>", "likewise (default: now)")
    .connected()
    .examples("agent history diff deploy/web", "agent history diff deploy/web --from 2h --to 1h")
    .runs(async (words, options) => (await load()).diffHistory(io, words, options));
  history
    .define(
      "blame <kind/name>",
      "show when each field got its value, and by whom",
      "Show for each field of an object when it got its present value, and which manager wrote it.",
    )
    .outputs("table", "json", "yaml")
    .connected()
    .examples("agent history blame deploy/web")
    .runs(async (words, options) => (await load()).blameHistory(io, words, options));
}

function definePlan(program: AgentCommand, io: Io): void {
  program
    .define(
      "plan [kind/name]",
      "show where pods would go, or why a pod is pending",
      "Show to which nodes the pods of a manifest would go, and which pods they would preempt. With a Node in the manifest, " +
        "also show which pending pods would fit. For one pod, show node by node why it is not there. Changes nothing.",
    )
    .repeatable("-f, --filename <file>", "manifest, folder, URL or - for standard input; repeatable")
    .option("-R, --recursive", "also files in subfolders")
    .option("--scale", "show which nodes the NodePools would add and remove, and why")
    .outputs("table", "json", "yaml")
    .connected()
    .examples("agent plan pod/web-1", "agent plan -f deployment.yaml", "agent plan --scale")
    .runs(async (words, options) => (await import("../commands/plan.ts")).plan(io, words, options));
}

function defineDashboard(program: AgentCommand, io: Io): void {
  program
    .define(
      "dashboard",
      "open the dashboard in a browser",
      "Open the dashboard in a browser, signed in as the user of the kubeconfig. The command serves it on 127.0.0.1 " +
        "until it is interrupted. The browser never gets the credentials of the kubeconfig.",
    )
    .option("--port <port>", "port on 127.0.0.1 (default: a free one)")
    .option("--no-open", "only print the link")
    .connected()
    .examples("agent dashboard", "agent dashboard -n shop", "agent dashboard --port 8001 --no-open")
    .runs(async (_words, options) => (await import("../commands/dashboard.ts")).dashboard(io, options));
}
