set: first
language: python
weakness: SQLAlchemy has no pool_pre_ping.
source: https://github.com/getredash/redash/issues/3817
confirmed: Four workers, four 500s after PostgreSQL is back. Not so when fixed.
kinds: [stale-connection]
service: web
start:
  web: gunicorn -b 127.0.0.1:$WEB -w 4 --threads 16 app:app
libraries: [flask==3.1.0, gunicorn==23.0.0, sqlalchemy==2.0.36, psycopg2-binary==2.9.10, redis==5.2.1, requests==2.32.3]
sql: create table products (name text); insert into products values ('tea'), ('rice')
