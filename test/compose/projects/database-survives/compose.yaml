services:
  db:
    image: postgres:debian
    environment: [POSTGRES_PASSWORD=secret]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck:
      test: pg_isready -h 127.0.0.1
      interval: 1s
      retries: 60
volumes:
  data:
