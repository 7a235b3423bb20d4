/** Objects that the measurements share. */
import { workloadImage } from "./images.ts";

export const benchPodsPath = "/api/v1/namespaces/default/pods";
export const benchConfigMapsPath = "/api/v1/namespaces/default/configmaps";

export const podSpec = {
  terminationGracePeriodSeconds: 0,
  containers: [{ name: "main", image: workloadImage, imagePullPolicy: "IfNotPresent" }],
};

export const podOf = (name: string, spec: object = {}) => ({ metadata: { name }, spec: { ...podSpec, ...spec } });
