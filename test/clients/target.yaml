# The pod that the clients read logs from, run commands in and forward ports to.
apiVersion: v1
kind: Pod
metadata:
  name: target
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - name: main
      image: kubun.local/busybox:1
      command: [sh, -c, "echo first; echo zweite Zeile ä; echo hello > /tmp/index.html; exec httpd -f -p 8080 -h /tmp"]
      readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1, timeoutSeconds: 10 }
