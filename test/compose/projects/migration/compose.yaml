x-client: &client
  image: tools:debian
  environment: { PGHOST: db, PGPASSWORD: secret }
services:
  db:
    image: postgres:debian
    environment: { POSTGRES_PASSWORD: secret }
    healthcheck:
      test: pg_isready -h 127.0.0.1
      interval: 1s
      retries: 60
  migrate:
    <<: *client
    command: psql -c "create table version as select 7 as number"
    depends_on:
      db: { condition: service_healthy }
  app:
    <<: *client
    command: sh -c 'psql -Atc "table version"; trap exit TERM; sleep infinity & wait'
    depends_on:
      migrate: { condition: service_completed_successfully }
