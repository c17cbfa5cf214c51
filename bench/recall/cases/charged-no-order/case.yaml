set: first
language: python
weakness: The card is charged before any order is stored.
source: https://github.com/concretecms-community-store/community_store/issues/488
confirmed: 'With db down: one charge, no row. Not so when fixed.'
kinds: [partial-effect]
service: web
start:
  web: gunicorn -b 127.0.0.1:$WEB --threads 32 app:app
libraries: [flask==3.1.0, gunicorn==23.0.0, sqlalchemy==2.0.36, psycopg2-binary==2.9.10, redis==5.2.1, requests==2.32.3]
sql: create table orders (ref text primary key, state text)
