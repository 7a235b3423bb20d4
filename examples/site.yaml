# Exposes the web servers from web.yaml under a host name, with an Ingress.
#
#   kubectl apply -f examples/web.yaml -f examples/site.yaml
#   curl --resolve shop.test:80:127.0.0.1 http://shop.test/
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: shop }
spec:
  rules:
    - host: shop.test
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: web, port: { name: http } } } }] }
