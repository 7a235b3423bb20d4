/** Objects that several groups use. */
import { mkdirSync } from "node:fs";
import { busyboxPath, workloadImage } from "../upstream/images.ts";
import type { Stage } from "./stage.ts";

/** It is in memory, so that no disk slows a transfer. Pods mount it at the same path. */
export const sharedDirectory = "/run/breadth";

export const listOf = (items: readonly object[]): object => ({ apiVersion: "v1", kind: "List", items });

export const times = <T>(count: number, make: (index: number) => T): readonly T[] =>
  Array.from({ length: count }, (_, index) => make(index));

/** The script finds busybox's commands in /bin. */
export function podSpecOf(script: string, volume?: object): object {
  const container = {
    name: "main",
    image: workloadImage,
    imagePullPolicy: "IfNotPresent",
    command: [busyboxPath, "sh", "-c", `${busyboxPath} --install -s /bin; ${script}`],
    volumeMounts: volume && [{ name: "data", mountPath: sharedDirectory }],
  };
  return {
    terminationGracePeriodSeconds: 0,
    containers: [container],
    volumes: volume && [{ name: "data", ...volume }],
  };
}

/** Waits until the pod is ready. By default, it mounts the host's `sharedDirectory`. */
export async function startPod(
  stage: Stage,
  name: string,
  script: string,
  volume: object = { hostPath: { path: sharedDirectory } },
): Promise<void> {
  mkdirSync(sharedDirectory, { recursive: true });
  const metadata = { name, labels: { app: name } };
  stage.write("pod.json", { apiVersion: "v1", kind: "Pod", metadata, spec: podSpecOf(script, volume) });
  await stage.run(`kubectl create -f pod.json; kubectl wait --for=condition=Ready --timeout=120s pod/${name}`);
}

/** Returns a script that repeats a command until it succeeds, for at most three minutes. */
export const until = (command: string): string => `until ${command}; do ((SECONDS < 180)); sleep 0.05; done`;

/** Returns the same command for kubectl and for `agent`. */
export const bothClients = (scriptOf: (client: string) => string): Readonly<Record<string, string>> => ({
  kubectl: scriptOf("kubectl"),
  agent: scriptOf("agent"),
});
