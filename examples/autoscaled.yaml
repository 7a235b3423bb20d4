# A web application that scales to zero when idle, and otherwise runs one pod per 200 requests per second. Nodes scale
# with the pods; here they are network namespaces on this host.
#
#   agent image build-self
#   kubectl apply -f examples/autoscaled.yaml
#   curl --resolve busy.example.com:80:127.0.0.1 http://busy.example.com/
apiVersion: apps/v1
kind: Deployment
metadata: { name: busy }
spec:
  selector: { matchLabels: { app: busy } }
  template:
    metadata: { labels: { app: busy } }
    spec:
      nodeSelector: { kubun.dev/node-pool: local }
      containers:
        - name: web
          image: kubun.local/agent:latest
          imagePullPolicy: IfNotPresent
          args: [hello]
          resources: { requests: { cpu: 100m } }
          readinessProbe: { httpGet: { path: /healthz, port: 8080 }, periodSeconds: 1 }
---
apiVersion: v1
kind: Service
metadata: { name: busy }
spec:
  selector: { app: busy }
  ports: [{ port: 80, targetPort: 8080 }]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: busy }
spec:
  rules:
    - host: busy.example.com
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: busy, port: { number: 80 } } } }] }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: { name: busy }
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: busy }
  minReplicas: 0
  maxReplicas: 6
  metrics:
    - type: Object
      object:
        describedObject: { apiVersion: v1, kind: Service, name: busy }
        metric: { name: kubun-requests-per-second }
        target: { type: AverageValue, averageValue: "200" }
  # Shortened so that you can watch it scale down. The default is five minutes.
  behavior: { scaleDown: { stabilizationWindowSeconds: 10 } }
---
apiVersion: kubun.dev/v1alpha1
kind: NodePool
metadata: { name: local }
spec:
  maxNodes: 2
  capacity: { cpu: 1, memory: 1Gi, pods: 3 }
  scaleDown: { idleSeconds: 5, cooldownSeconds: 5 }
  provider: { local: {} }
