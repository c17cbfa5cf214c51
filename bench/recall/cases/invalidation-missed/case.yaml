set: third
language: python
weakness: An invalidation that fails is dropped, so the cache serves the old text once it is back.
source: https://github.com/pulp/pulpcore/issues/2026
confirmed: After an edit while the cache is cut off, the old text returns with the cache. When fixed, the new text stays.
kinds: [wrong-answer]
service: web
start:
  web: gunicorn -b 127.0.0.1:$WEB --threads 32 app:app
libraries: [flask==3.1.0, gunicorn==23.0.0, sqlalchemy==2.0.36, psycopg2-binary==2.9.10, redis==5.2.1, requests==2.32.3]
sql: create table articles (name text primary key, body text)
