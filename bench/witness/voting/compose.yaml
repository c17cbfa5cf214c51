# No registry is needed: the image is empty, and the host's programs are mounted into it. No service has a restart policy.
name: voting
x-host: &host
  image: host:local
  working_dir: /app
  environment: {PYTHONDONTWRITEBYTECODE: "1"}
  volumes:
    - /usr:/usr:ro
    - ${PYTHON_HOME}:${PYTHON_HOME}:ro
    - ${VENV}:${VENV}:ro
    - ${FOLDER}:/data
    - .:/app:ro
services:
  nginx:
    <<: *host
    command: ["${NGINX}", -c, /data/nginx.conf]
    expose: [80]
    depends_on: [vote, result]
  vote:
    <<: *host
    command: ["${VENV}/bin/python", -m, gunicorn, "app:vote", --bind, "0.0.0.0:80", --workers, "4", --no-control-socket]
    expose: [80]
    depends_on: [redis]
  result:
    <<: *host
    command: ["${VENV}/bin/python", app.py, result]
    expose: [80]
    depends_on: {db: {condition: service_healthy}}
  worker:
    <<: *host
    command: ["${VENV}/bin/python", app.py, worker]
    depends_on: [redis, db]
  redis:
    <<: *host
    command: ["${REDIS}", --protected-mode, "no", --dir, /tmp]
    expose: [6379]
  db:
    <<: *host
    user: postgres
    command: ["${POSTGRES}", -D, /data/pg, -k, /data/pg, -h, "*"]
    expose: [5432]
    healthcheck: {test: [CMD, "${PG_ISREADY}", -h, /data/pg], interval: 2s}
