/** Objects that the measurements share. */
import { busyboxPath, workloadImage } from "./images.ts";

export const benchPodsPath = "/api/v1/namespaces/default/pods";
export const benchDeploymentsPath = "/apis/apps/v1/namespaces/default/deployments";
export const benchConfigMapsPath = "/api/v1/namespaces/default/configmaps";

export const podSpec = {
  terminationGracePeriodSeconds: 0,
  containers: [{ name: "main", image: workloadImage, imagePullPolicy: "IfNotPresent" }],
};

export const podOf = (name: string, spec: object = {}) => ({ metadata: { name }, spec: { ...podSpec, ...spec } });

export function deploymentOf(name: string, replicas: number, spec: object = podSpec) {
  const labels = { app: name };
  const template = { metadata: { labels }, spec };
  return { metadata: { name }, spec: { replicas, selector: { matchLabels: labels }, template } };
}

export const webServerPort = 8080;
export const webServerPath = "/hosts";
export const healthCheckCommand = [busyboxPath, "true"];

/** The version is passed as an unused realm, so that the process list shows it. */
export const httpdCommandLine = (version: number) =>
  `${busyboxPath} httpd -f -p ${webServerPort} -h /etc -r v${version}`;

/** Serves HTTP, logs a line every second without forking, and exits on SIGTERM. */
export function webServerCommand(version: number): readonly string[] {
  const log = `${busyboxPath} sleep 1000000 | while :; do read -t 1; echo "level=info msg=served id=$RANDOM"; done`;
  return [busyboxPath, "sh", "-c", `trap "exit 0" TERM; ${httpdCommandLine(version)} & ${log} & wait`];
}

/** Returns a pod spec whose only container has these additional fields. */
export const podSpecWith = (container: object) => ({ containers: [{ ...podSpec.containers[0], ...container }] });
