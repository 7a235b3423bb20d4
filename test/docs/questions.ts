/**
 * Questions that users of other tools asked in these GitHub threads, paraphrased. `answers` are the sections that answer
 * them. The wording and the answers are model-labelled.
 */
export const questions = [
  {
    thread: "k3s-io/k3s#5880",
    query: "How do I change the IP address of a node?",
    answers: ["guides/host-configuration/#change-a-nodes-ip-address-or-host-name"],
  },
  {
    thread: "onedr0p/cluster-template#658",
    query: "What is the best way to remove a node from the cluster?",
    answers: ["guides/maintenance/#remove-a-node"],
  },
  {
    thread: "rancher/k3os#372",
    query: "rejoin a worker node after reinstalling it",
    answers: ["guides/maintenance/#rejoin-a-node"],
  },
  {
    thread: "k3s-io/k3s#4149",
    query: "x509: certificate is valid for 127.0.0.1, not my external IP",
    answers: [
      "guides/multi-site/#use-a-public-ip-address-or-a-dns-name",
      "guides/troubleshooting/#x509-certificate-is-valid-for-other-addresses",
    ],
  },
  {
    thread: "canonical/microk8s#417",
    query: "how can I use locally built docker images",
    answers: ["guides/images/", "guides/images/#run-a-local-image-on-every-node"],
  },
  { thread: "arturscheiner/kuberverse#2", query: "run kubectl from my dev machine", answers: ["guides/kubectl/"] },
  { thread: "k3s-io/k3s#3480", query: "How to get the kubeconfig file", answers: ["guides/kubectl/"] },
  { thread: "k3s-io/k3s#12486", query: "full backup without stopping the cluster", answers: ["guides/backups/"] },
  {
    thread: "k3s-io/k3s#661",
    query: "restore the cluster after reinstalling the master",
    answers: ["guides/backups/#restore-the-whole-cluster-on-a-new-machine"],
  },
  {
    thread: "k3s-io/k3s#1652",
    query: "getting the real client IP",
    answers: [
      "guides/compose/#publish-a-port-and-see-the-clients-real-ip",
      "guides/ingress/#run-behind-cloudflare-a-tunnel-or-another-proxy",
    ],
  },
  {
    thread: "k3s-io/k3s#2403",
    query: "nginx on the host already uses port 80",
    answers: [
      "guides/host-configuration/#share-ports-53-80-and-443-with-other-programs",
      "guides/troubleshooting/#address-already-in-use",
    ],
  },
  {
    thread: "canonical/microk8s#796",
    query: "how do I move the data directory to another partition",
    answers: ["guides/maintenance/#move-the-data-directory-to-another-disk"],
  },
  {
    thread: "k3s-io/k3s#1976",
    query: "how to clean up old images to reduce disk usage",
    answers: ["guides/images/#delete-old-images", "guides/node-pressure/#free-disk-space"],
  },
  {
    thread: "canonical/microk8s#918",
    query: "where is the data of persistent volumes stored",
    answers: ["guides/local-volumes/"],
  },
  {
    thread: "canonical/microk8s#175",
    query: "pull images behind a corporate proxy",
    answers: ["guides/host-configuration/#use-an-http-proxy"],
  },
  { thread: "canonical/microk8s#226", query: "change the upstream DNS servers", answers: ["guides/dns/"] },
  {
    thread: "canonical/microk8s#82",
    query: "use an NVIDIA GPU in pods",
    answers: ["guides/devices/", "guides/devices/#install-a-driver"],
  },
  {
    thread: "Dokploy/dokploy#2771",
    query: "roll back a docker compose deployment to the previous version",
    answers: ["guides/compose/#roll-back-a-bad-release"],
  },
  { thread: "caprover/caprover#653", query: "get notified by email when an app is down", answers: ["guides/alerts/"] },
  {
    thread: "k3s-io/k3s#2227",
    query: "cluster won't start after losing quorum",
    answers: ["guides/maintenance/#recover-from-a-lost-quorum"],
  },
  {
    thread: "replicatedhq/replicated-docs#4261",
    query: "safely reboot nodes",
    answers: ["guides/maintenance/#reboot-a-node"],
  },
  {
    thread: "rancher/local-path-provisioner#107",
    query: "can I resize a PVC?",
    answers: ["guides/local-volumes/#limit-or-resize-a-volume"],
  },
  {
    thread: "mayadata-io/d-operators#36",
    query: "migrate a local volume to a different node",
    answers: ["guides/local-volumes/#move-a-volume-to-another-node"],
  },
  {
    thread: "rancher/local-path-provisioner#65",
    query: "mount an existing NFS share in a pod",
    answers: ["guides/network-storage/#mount-an-nfs-share"],
  },
  {
    thread: "coollabsio/coolify-docs#250",
    query: "rolling updates without downtime",
    answers: ["guides/compose/#update-without-downtime"],
  },
];
