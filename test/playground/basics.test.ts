/** Follows upstream's Kubernetes Basics tutorial, https://kubernetes.io/docs/tutorials/kubernetes-basics/. */
import { expect, test } from "bun:test";
import { eventually } from "../support/eventually.ts";
import { HeadlessLearner } from "./headless.ts";

const app = "kubernetes-bootcamp";

test("the Kubernetes Basics tutorial commands work in the terminal", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "free-play" });
  const type = (line: string) => learner.type(line);
  const awaitOutput = (line: string, text: string) =>
    eventually(`${line} prints ${text}`, async () => (await type(line)).includes(text), 20_000);
  const visit = 'curl http://"$(minikube ip):$NODE_PORT"';
  const readNodePort = `export NODE_PORT="$(kubectl get services/${app} -o go-template='{{(index .spec.ports 0).nodePort}}')"`;

  // Deploy and explore.
  expect(await type("kubectl version")).toContain("Server Version: v1.");
  await type(`kubectl create deployment ${app} --image=gcr.io/google-samples/${app}:v1`);
  await awaitOutput("kubectl get deployments", "1/1");
  await type("kubectl proxy");
  expect(await type("curl http://localhost:8001/version")).toContain("gitVersion");
  await type(
    String.raw`export POD_NAME=$(kubectl get pods -o go-template --template '{{range .items}}{{.metadata.name}}{{"\n"}}{{end}}')`,
  );
  const pod = (await type("echo $POD_NAME")).trim();
  expect(pod).toStartWith(`${app}-`);
  const page = `Running on: ${pod} | v=1`;
  expect(await type("curl http://localhost:8001/api/v1/namespaces/default/pods/$POD_NAME:8080/proxy/")).toContain(page);
  expect(await type('kubectl logs "$POD_NAME"')).toContain("Total Requests: 1");
  expect(await type('kubectl exec "$POD_NAME" -- env')).toContain(`HOSTNAME=${pod}`);
  await type("kubectl exec -ti $POD_NAME -- bash");
  expect(await type("cat server.js")).toContain("simulates");
  expect((await learner.run("vi")).code).toBe(127);
  expect(await type("curl http://localhost:8080")).toContain(page);
  await type("exit");
  expect(await type("hostname")).toBe("laptop\n");

  // Expose.
  await type(`kubectl expose deployment/${app} --type="NodePort" --port 8080`);
  expect(await type(`kubectl describe services/${app}`)).toContain("NodePort");
  await type(readNodePort);
  await awaitOutput(visit, page);
  await type('kubectl label pods "$POD_NAME" version=v1');
  expect(await type("kubectl get pods -l version=v1")).toContain(pod);
  await type(`kubectl delete service -l app=${app}`);
  await eventually("the node port is closed", async () => (await learner.run(visit)).code !== 0);
  expect(await type("kubectl exec -ti $POD_NAME -- curl http://localhost:8080")).toContain(page);

  // Scale, update and roll back.
  await type(`kubectl expose deployment/${app} --type="LoadBalancer" --port 8080`);
  await type(readNodePort);
  await type(`kubectl scale deployments/${app} --replicas=4`);
  await type(`kubectl set image deployments/${app} ${app}=docker.io/jocatalin/${app}:v2`);
  expect(await type(`kubectl rollout status deployments/${app}`)).toContain("successfully rolled out");
  await awaitOutput(visit, "v=2");
  await type(`kubectl set image deployments/${app} ${app}=gcr.io/google-samples/${app}:v10`);
  await awaitOutput("kubectl get pods", "ImagePull");
  await type(`kubectl rollout undo deployments/${app}`);
  await type(`kubectl rollout status deployments/${app}`);
  await awaitOutput(visit, "v=2");
  await type(`kubectl delete deployments/${app} services/${app}`);
});

test("kubectl run opens a shell or prints a command's output, and --rm deletes the pod", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "free-play" });
  await learner.type("kubectl run -it --rm box --image busybox --restart Never -- sh");
  expect(await learner.type("hostname")).toBe("box\n");
  expect(await learner.type("exit")).toContain('pod "box" deleted');

  const { code, text } = await learner.run(
    "kubectl run --attach --rm once --image busybox --restart Never -- sh -c 'echo hi; sleep 1; exit 3'",
  );
  expect([code, text]).toEqual([3, 'hi\npod "once" deleted from default namespace\n']);
  expect((await learner.run("kubectl run --attach --rm broken --image nginx:9.99")).text).toContain("ImagePull");
  await eventually("the pods are gone", async () => (await learner.type("kubectl get pods -o name")) === "");
});
