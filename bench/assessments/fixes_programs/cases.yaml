# Each program takes its own port and that of its dependency.
# `at` is on the line that must be the finding's location. `change` maps old code to new code, in which $1 is the
# first piece of code in the fix that the assessment gave, and so on. By default, a case is a hanging HTTP service.

- {library: requests, program: with_requests.py, at: requests.get, change: {get(url): "get(url, $1)"}}
- {library: httpx, program: with_httpx.py, at: client.get, change: {timeout=None: $1}}
- {library: urllib, program: with_urllib.py, at: with urlopen, change: {urlopen(url): "urlopen(url, $1)"}}
- {library: fetch, program: with_fetch.js, change: {fetch(url): "fetch(url, $1)"}}
- {library: net/http, program: with_http.go, change: {http.DefaultClient: $1, '"os"': '"os"; "time"'}}

- library: java.net.http
  program: WithHttpClient.java
  at: client.send
  change: {.build(): $1.build(), net.URI;: net.URI; import java.time.Duration;}

- library: HttpURLConnection
  program: WithUrlConnection.java
  at: getInputStream
  change: {openConnection();: openConnection(); connection.$1; connection.$2;}

- library: psycopg
  program: with_psycopg.py
  dependency: postgres
  questions: [down]
  kinds: [no-reconnect]
  at: connection.execute
  change:
    import psycopg: import psycopg_pool
    connection = psycopg.connect(url, autocommit=True): $1
    return: $2 return

- library: psycopg2
  program: with_psycopg2.py
  dependency: postgres
  questions: [unreachable]
  at: psycopg2.connect
  change: {connect(url): "connect(url, $1)"}

- library: SQLAlchemy
  program: with_sqlalchemy.py
  dependency: postgres
  questions: [down]
  kinds: [no-reconnect]
  at: session.scalar
  change: {session = Session(engine): "", return: $1 return}

- library: Django
  program: with_django.py
  dependency: postgres
  questions: [unreachable]
  at: connection.cursor
  change: {'"USER"': '$1, "USER"'}

- library: HikariCP
  program: WithHikari.java
  dependency: postgres
  change: {'user=postgres");': 'user=postgres&$1"); pool.$2; pool.$3;'}

- library: node-postgres
  program: with_pg.js
  dependency: postgres
  questions: [down]
  kinds: [crash]
  change: {const app: $1; const app}

- library: node-postgres
  program: with_pg_listener.js
  dependency: postgres
  questions: [hanging, down]  # only its errors under `down` name the library
  change: {"user:": "$1, user:"}

- library: redis-py
  program: with_redis.py
  dependency: redis
  at: cache.incr
  change: {"argv[2])": "argv[2]), $1"}

- library: Celery
  program: with_celery.py
  dependency: redis
  at: count_view.delay
  change: {"@jobs.task": "jobs.conf.$1\njobs.conf.$2\n@jobs.task"}

- library: node-redis
  program: with_redis.js
  dependency: redis
  questions: [down]
  kinds: [crash]
  change: {client.connect(): $1; client.connect()}

- library: SQLAlchemy
  program: with_sqlalchemy_asyncpg.py
  dependency: postgres
  questions: [hanging, down]
  change: {engine(url): "engine(url, $1, $2)"}

- library: Django's mail
  program: with_django_mail.py
  dependency: tcp
  at: return [send_mail
  change: {EMAIL_HOST: "$1, EMAIL_HOST"}

- library: knex
  program: with_knex.js
  dependency: postgres
  questions: [hanging, down]
  change: {"client:": "$1, client:", select(1): select(1)$2}

- library: database/sql
  program: with_sql.go
  dependency: postgres
  change: {Background(): Background(); $1; defer cancel(), '"os"': '"os"; "time"'}

- {library: nginx, program: with_nginx.sh, change: {proxy_pass: $1 $2 proxy_pass}}
- {library: Caddy, program: with_caddy.sh, change: {rewrite /: "rewrite /\n$3 {\n$1\n$2\n}"}}
- {library: HAProxy, program: with_haproxy.sh, change: {server one: "$1\n$2\nserver one"}}
