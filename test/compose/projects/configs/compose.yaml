services:
  web:
    image: nginx:debian
    ports: ["127.0.0.1:8082:80"]
    configs: [{ source: site, target: /etc/nginx/conf.d/default.conf }]
configs:
  site:
    content: |
      server { listen 80; return 200 "${GREETING:-hello} $$uri\n"; }
