services:
  web:
    image: nginx:debian
    ports: ["8081:80"]
    volumes: ["./nginx.conf:/etc/nginx/conf.d/default.conf:ro"]
    depends_on: [app]
  app:
    image: php:debian
    environment:
      DATABASE: host=db user=postgres password=${PASSWORD}
    volumes: ["./index.php:/srv/index.php:ro"]
    depends_on:
      db: { condition: service_healthy }
      cache: { condition: service_healthy }
  db:
    image: postgres:debian
    environment:
      POSTGRES_PASSWORD: ${PASSWORD}
    volumes: ["db:/var/lib/postgresql/data"]
    healthcheck:
      test: pg_isready -h 127.0.0.1
      interval: 1s
      retries: 60
  cache:
    image: redis:debian
volumes:
  db:
