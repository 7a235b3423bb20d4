services:
  db:
    image: postgres:debian
    environment: { POSTGRES_PASSWORD_FILE: /run/secrets/password }
    secrets: [password]
    healthcheck:
      test: pg_isready -h 127.0.0.1
      interval: 1s
      retries: 60
  client:
    image: tools:debian
    secrets: [{ source: password, target: key }]
secrets:
  password: { file: ./password.txt }
