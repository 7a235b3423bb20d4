/** Starting pods, and their logs and images. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startRegistry } from "#test/support/docker-registry.ts";
import { busyboxPath, workloadImage, writeImage } from "../upstream/images.ts";
import { bothClients, podSpecOf, sharedDirectory as shared, startPod, times, until } from "./manifests.ts";
import type { Stage } from "./stage.ts";

const idle = "exec sleep 1000000";

export async function timeWorkloads(stage: Stage): Promise<void> {
  const before = `kubectl create namespace $RUN; ${until("kubectl get serviceaccount default -n $RUN")}`;
  const labels = { app: "it" };
  const create = "kubectl create -n $RUN -f workload.json";
  for (const size of stage.sizes("pods", 1, 10)) {
    const spec = {
      replicas: size.count,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: podSpecOf(idle) },
    };
    stage.write("workload.json", { apiVersion: "apps/v1", kind: "StatefulSet", metadata: { name: "it" }, spec });
    const start = `${create}; kubectl rollout status -n $RUN statefulset/it`;
    await stage.time("StatefulSet", size, { before, clients: { kubectl: start } });
    const clients = { kubectl: "kubectl delete namespace $RUN" };
    await stage.time("delete a namespace", { ...size, rounds: 1 }, { before: `${before}; ${start}`, clients });
  }
  for (const size of stage.sizes("pods", 1, 30)) {
    const template = { spec: { ...podSpecOf("true"), restartPolicy: "Never" } };
    const spec = { completions: size.count, parallelism: 5, template };
    stage.write("workload.json", { apiVersion: "batch/v1", kind: "Job", metadata: { name: "it" }, spec });
    const kubectl = `${create}; kubectl wait -n $RUN --for=condition=Complete --timeout=30m job/it`;
    await stage.time("Job", size, { before, clients: { kubectl } });
  }
  await stage.run("kubectl create configmap settings --from-literal=value=first");
  await startPod(stage, "reader", idle, { configMap: { name: "settings" } });
  const kubectl = `kubectl patch configmap settings -p '{"data":{"value":"'$RUN'"}}'
    kubectl exec reader -- sh -c "until grep -qx $RUN ${shared}/value; do sleep 0.02; done"`;
  await stage.time(
    "a changed ConfigMap reaches its pod",
    { count: 1, input: "1 key", rounds: 1 },
    { clients: { kubectl } },
  );
}

/** The logs stay below the kubelet's rotation size, because upstream serves only the current file. */
export async function timeLogs(stage: Stage): Promise<void> {
  mkdirSync(shared);
  for (const size of stage.sizes("lines", 100, 80_000 / Math.max(1, stage.turn.scale))) {
    const lines = times(size.count, (index) => `${index} ${stage.inputs.bytes(`line ${index}`, 30).toBase64()}\n`);
    writeFileSync(`${shared}/lines`, lines.join(""));
    const pod = `writer-${size.count}`;
    const last = `^${size.count - 1} `;
    await startPod(stage, pod, `cat ${shared}/lines; ${idle}`);
    await stage.run(until(`kubectl logs --tail 1 ${pod} | grep '${last}'`));
    const curl = `curl $SERVER/api/v1/namespaces/default/pods/${pod}/log > log`;
    await stage.time("logs", size, {
      clients: { ...bothClients((client) => `${client} logs ${pod} > log`), curl },
      after: `cmp log ${shared}/lines`,
    });
    await stage.time("logs --tail 10", size, {
      clients: bothClients((client) => `${client} logs --tail 10 ${pod} | grep '${last}'`),
    });
    await stage.time("search logs", size, {
      clients: {
        kubectl: `kubectl logs ${pod} | grep '${last}'`,
        agent: `agent logs ${pod} --history --grep '${last}' | grep .`,
      },
    });
  }
  for (const size of stage.sizes("lines", 100, 3e6)) {
    const spec = { ...podSpecOf(`seq ${size.count}`), restartPolicy: "Never" };
    const kubectl =
      "kubectl create -f pod.json; kubectl wait --for=jsonpath={.status.phase}=Succeeded --timeout=30m pod/$RUN";
    const before = async () =>
      stage.write("pod.json", { apiVersion: "v1", kind: "Pod", metadata: { name: stage.env["RUN"] }, spec });
    await stage.time("write logs", size, { before, clients: { kubectl } });
  }
}

/** Each run has a layer of its own, so that nothing is cached. */
export async function timeImages(stage: Stage): Promise<void> {
  await using registry = await startRegistry({ port: 5000, directory: join(stage.directory, "registry") });
  await stage.run(`kubectl wait --for=condition=Ready --timeout=120s node --all; mkdir -p root/bin`);
  await startPod(stage, "donor", idle);
  await stage.run(`kubectl exec donor -- cat ${busyboxPath} > root${busyboxPath}; chmod +x root${busyboxPath}`);
  for (const size of stage.sizes("MB", 1, 200)) {
    const newLayer = async () => {
      stage.inputs.writeFile(join(stage.directory, "root/data"), size.count * 1e6, stage.env["RUN"]);
      await stage.run("tar -C root -cf layer.tar .");
      return readFileSync(join(stage.directory, "layer.tar"));
    };
    const run = `kubectl run $RUN --image 127.0.0.1:5000/app:$RUN --restart Never --command -- ${busyboxPath} true`;
    await stage.time("pull and run", size, {
      before: async () => registry.push("app", stage.env["RUN"]!, await newLayer()).then(() => stage.run("sync")),
      clients: { kubectl: `${run}; kubectl wait --for=jsonpath={.status.phase}=Succeeded --timeout=30m pod/$RUN` },
    });
    await stage.time("image load", size, {
      async before() {
        const image = {
          name: `kubun.test/loaded:${stage.env["RUN"]}`,
          layer: await newLayer(),
          command: [busyboxPath],
        };
        await writeImage(join(stage.directory, "image.tar"), image);
        await stage.run("sync");
      },
      clients: { agent: "agent image load image.tar" },
      tools: { tar: "mkdir $RUN; sha256sum layer.tar; tar -C $RUN -xf layer.tar; sync" },
      after: "agent image list | grep $RUN",
    });
  }
}

/** One node runs at most 250 pods. */
export async function timeCompose(stage: Stage): Promise<void> {
  // After many removals at once, Docker may still count endpoints on the network, and then `down` fails.
  const [command, remove] =
    stage.turn.system === "docker" ? ["docker-compose", "rm --stop --force"] : ["agent compose", "down"];
  for (const size of stage.sizes("services", 2, 200 / Math.max(1, stage.turn.scale))) {
    const service = { image: workloadImage, restart: "always", stop_grace_period: "0s" };
    stage.write("compose.yaml", { services: Object.fromEntries(times(size.count, (index) => [`s${index}`, service])) });
    await stage.time("compose up", size, {
      clients: { compose: `${command} -p $RUN up --wait` },
      after: `(($(${command} -p $RUN ps -q | wc -l) == ${size.count})); ${command} -p $RUN ${remove}`,
    });
  }
}
