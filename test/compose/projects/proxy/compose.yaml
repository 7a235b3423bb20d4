services:
  proxy:
    image: nginx:debian
    ports: ["8083:80", "8084-8085:81-82"]
    configs: [{ source: proxy, target: /etc/nginx/conf.d/default.conf }]
    depends_on: [back_end]
  back_end:
    image: nginx:debian
  queue:
    image: redis:debian
    command: --port 6400 --appendonly yes
    healthcheck: { test: redis-cli -p 6400 ping, interval: 1s }
    ports: ["6401:6400"]
    volumes: [/data]
configs:
  proxy:
    content: |
      server { listen 80; listen 81; listen 82; location / { proxy_pass http://back_end; } }
