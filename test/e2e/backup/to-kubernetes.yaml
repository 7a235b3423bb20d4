# An administrator's objects, for to-kubernetes.test.ts.
apiVersion: v1
kind: Namespace
metadata: { name: lab }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: planets.example.com }
spec:
  group: example.com
  scope: Cluster
  names: { plural: planets, kind: Planet }
  versions:
    - name: v1
      served: true
      storage: true
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: moons.example.com }
spec:
  group: example.com
  scope: Namespaced
  names: { plural: moons, kind: Moon }
  versions:
    - name: v1
      served: true
      storage: true
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: astronomer }
rules: [{ apiGroups: [example.com], resources: [planets], verbs: [get] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: astronomer }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: astronomer }
subjects: [{ kind: ServiceAccount, namespace: lab, name: astronomer }]
---
apiVersion: v1
kind: ServiceAccount
metadata: { namespace: lab, name: astronomer }
---
apiVersion: v1
kind: Secret
metadata: { namespace: lab, name: token, annotations: { kubernetes.io/service-account.name: astronomer } }
type: kubernetes.io/service-account-token
---
apiVersion: v1
kind: ConfigMap
metadata: { namespace: kube-system, name: telescope }
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: archive }
spec:
  accessModes: [ReadWriteMany]
  capacity: { storage: 1Gi }
  nfs: { server: 192.0.2.9, path: /archive }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { namespace: lab, name: archive }
spec: { accessModes: [ReadWriteMany], storageClassName: "", resources: { requests: { storage: 1Gi } } }
---
# Its claim is gone, so it is Released.
apiVersion: v1
kind: PersistentVolume
metadata: { name: released }
spec:
  accessModes: [ReadWriteMany]
  capacity: { storage: 1Gi }
  nfs: { server: 192.0.2.9, path: /released }
  claimRef: { namespace: lab, name: deleted, uid: deleted }
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: local-retain }
provisioner: local.kubun.dev
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: Retain
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: ceph }
provisioner: rbd.csi.ceph.com
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { namespace: lab, name: db }
spec:
  selector: { matchLabels: { app: db } }
  serviceName: db
  template:
    metadata: { labels: { app: db } }
    spec:
      nodeSelector: { kubernetes.io/hostname: m1 }
      terminationGracePeriodSeconds: 0
      containers:
        - name: db
          image: kubun.local/busybox:1
          command: [sh, -c, "echo rows > /data/table; chown 70:70 /data/table; touch /tmp/ready; exec sleep 3600"]
          readinessProbe: { exec: { command: [cat, /tmp/ready] }, periodSeconds: 1 }
          volumeMounts: [{ name: data, mountPath: /data }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], storageClassName: local-retain, resources: { requests: { storage: 50Mi } } }
---
apiVersion: v1
kind: Service
metadata: { namespace: lab, name: db }
spec: { clusterIP: None, selector: { app: db } }
---
apiVersion: v1
kind: Service
metadata: { namespace: lab, name: printer }
spec: { type: NodePort, ports: [{ port: 631, nodePort: 30631 }] }
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: { namespace: lab, name: printer, labels: { kubernetes.io/service-name: printer } }
addressType: IPv4
endpoints: [{ addresses: [192.0.2.10] }]
ports: [{ name: "", port: 631 }]
---
apiVersion: v1
kind: Pod
metadata: { namespace: lab, name: shell }
spec:
  terminationGracePeriodSeconds: 0
  containers: [{ name: shell, image: "kubun.local/busybox:1", imagePullPolicy: Always, command: [sleep, "3600"] }]
---
apiVersion: batch/v1
kind: Job
metadata: { namespace: lab, name: finished }
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{ name: job, image: "kubun.local/busybox:1", command: ["true"] }]
---
apiVersion: batch/v1
kind: Job
metadata: { namespace: lab, name: suspended }
spec:
  suspend: true
  template:
    spec:
      restartPolicy: Never
      containers: [{ name: job, image: "kubun.local/busybox:1", command: ["true"] }]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: { namespace: lab, name: front }
spec: { gatewayClassName: kubun, listeners: [{ name: http, protocol: HTTP, port: 80, hostname: lab.localhost }] }
---
# Its server does not exist, so the destination would reject every later Moon.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: { name: moons }
webhooks:
  - name: moons.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig: { service: { namespace: lab, name: webhook } }
    objectSelector: { matchLabels: { checked: "true" } }
    rules: [{ apiGroups: [example.com], apiVersions: [v1], resources: [moons], operations: [CREATE] }]
