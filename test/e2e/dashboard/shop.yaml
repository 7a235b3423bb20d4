# What the tests of the dashboard and its screenshots show: a shop in which some things are wrong.
apiVersion: v1
kind: Namespace
metadata: { name: shop }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: viewer, namespace: shop }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: viewer, namespace: shop }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view }
subjects: [{ kind: ServiceAccount, name: viewer, namespace: shop }]
---
apiVersion: v1
kind: ConfigMap
metadata: { name: settings, namespace: shop }
data: { currency: EUR, banner: "<img src=x onerror=alert(1)>" }
---
apiVersion: v1
kind: Secret
metadata: { name: database, namespace: shop }
stringData: { password: correct-horse }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web, namespace: shop }
spec:
  replicas: 2
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: web
          image: kubun.local/busybox:1
          ports: [{ name: http, containerPort: 8080 }]
          resources: { requests: { cpu: 10m, memory: 16Mi } }
          command: [sh, -c]
          args:
            - |
              echo '<script>document.title = "read " + sessionStorage["kubun.token"]</script>tenant' > /tmp/index.html
              httpd -p 8080 -h /tmp
              echo "listening on :8080 as $HOSTNAME"
              while true; do
                for page in / /cart /products/$RANDOM /checkout; do echo "GET $page 200 $((RANDOM % 40 + 2))ms"; done
                echo "POST /checkout 502 payments: connection refused"
                sleep 1
              done
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: database, namespace: shop }
spec:
  selector: { matchLabels: { app: database } }
  template:
    metadata: { labels: { app: database } }
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - {
            name: database,
            image: "kubun.local/busybox:1",
            command: [sleep, "86400"],
            ports: [{ name: sql, containerPort: 5432 }],
          }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: payments, namespace: shop }
spec:
  selector: { matchLabels: { app: payments } }
  template:
    metadata: { labels: { app: payments } }
    spec:
      containers:
        - {
            name: payments,
            image: "kubun.local/busybox:1",
            command: [sh, -c, "echo 'fatal: BANK_URL is not set'; exit 3"],
          }
---
apiVersion: v1
kind: Pod
metadata: { name: report, namespace: shop }
spec:
  containers:
    - { name: report, image: "kubun.local/busybox:1", resources: { requests: { memory: 4Ti } } }
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: backup, namespace: shop }
spec:
  schedule: "0 3 29 2 *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers: [{ name: backup, image: "kubun.local/busybox:1", command: ["true"] }]
---
apiVersion: v1
kind: Service
metadata: { name: web, namespace: shop }
spec: { selector: { app: web }, ports: [{ port: 80, targetPort: http }] }
---
apiVersion: v1
kind: Service
metadata: { name: payments, namespace: shop }
spec: { selector: { app: payments }, ports: [{ port: 80 }] }
---
apiVersion: v1
kind: Service
metadata: { name: database, namespace: shop }
spec: { selector: { app: database }, ports: [{ port: 5432 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: shop, namespace: shop }
spec:
  rules:
    - host: shop.example.com
      http:
        paths:
          - { path: /, pathType: Prefix, backend: { service: { name: web, port: { number: 80 } } } }
          - { path: /pay, pathType: Prefix, backend: { service: { name: payments, port: { number: 80 } } } }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: database, namespace: shop }
spec:
  podSelector: { matchLabels: { app: database } }
  ingress: [{ from: [{ podSelector: { matchLabels: { app: web } } }], ports: [{ port: sql }] }]
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: coupons.example.com }
spec:
  group: example.com
  scope: Namespaced
  names: { kind: Coupon, plural: coupons }
  versions:
    - name: v1
      served: true
      storage: true
      additionalPrinterColumns: [{ name: Percent, type: integer, jsonPath: .spec.percent }]
      schema:
        openAPIV3Schema:
          type: object
          properties: { spec: { type: object, properties: { percent: { type: integer } } } }
