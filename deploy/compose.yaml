# DATABASE_PASSWORD=… docker compose -f deploy/compose.yaml up -d
name: chaosboard

x-chaosboard: &chaosboard
  image: chaosboard
  restart: always
  environment: &settings
    DATABASE_URL: postgres://chaosboard:${DATABASE_PASSWORD:?Choose a password of letters and digits}@database/chaosboard
    REDIS_URL: redis://redis:6379/0
    CHAOSBOARD_URL: ${CHAOSBOARD_URL:-http://localhost:8000}
    ALLOWED_HOSTS: ${ALLOWED_HOSTS:-localhost,127.0.0.1}
    CHAOSBOARD_HTTPS: ${CHAOSBOARD_HTTPS:-0}
    CHAOSBOARD_PROXIES: ${CHAOSBOARD_PROXIES:-}
    EMAIL_URL: ${EMAIL_URL:-consolemail://}
  volumes: &volumes
    - state:/var/lib/chaosboard
    - shared:/tmp
  depends_on:
    migrate: {condition: service_completed_successfully}
  # The warden rolls back what the others started. In its namespace, they would end with it, and not all be restarted.
  pid: host

services:
  database:
    image: postgres:18
    restart: always
    environment: {POSTGRES_USER: chaosboard, POSTGRES_PASSWORD: "${DATABASE_PASSWORD}"}
    volumes: ["database:/var/lib/postgresql"]
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, chaosboard], interval: 2s, retries: 30}
  redis:
    image: valkey/valkey:9
    restart: always
    command: [valkey-server, --appendonly, "yes"]
    volumes: ["redis:/data"]

  migrate:
    image: chaosboard
    build: {context: .., dockerfile: deploy/Dockerfile}
    command: [migrate, --noinput]
    environment: *settings
    volumes: *volumes
    depends_on:
      database: {condition: service_healthy}
      redis: {condition: service_started}

  warden: {<<: *chaosboard, command: [part, warden]}
  links: {<<: *chaosboard, command: [part, links]}
  web:
    <<: *chaosboard
    command: [part, web]
    ports: ["127.0.0.1:8000:8000"]
  worker-runs: {<<: *chaosboard, command: [part, worker-runs], stop_grace_period: 60s}
  worker-control: {<<: *chaosboard, command: [part, worker-control]}
  beat: {<<: *chaosboard, command: [part, beat]}
  monitor: {<<: *chaosboard, command: [part, monitor]}

volumes: {database: , redis: , state: , shared: }
