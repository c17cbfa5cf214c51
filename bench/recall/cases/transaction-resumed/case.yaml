set: third
language: python
weakness: A statement is repeated on a new connection inside a transaction, so only the rest of it is stored.
source: https://github.com/laravel/framework/issues/8628
confirmed: With a cut at the second insert, 201 and a credit without its debit. When fixed, 500 and neither row.
kinds: [partial-effect, lost-effect]
service: web
start:
  web: gunicorn -b 127.0.0.1:$WEB --threads 32 app:app
libraries: [flask==3.1.0, gunicorn==23.0.0, sqlalchemy==2.0.36, psycopg2-binary==2.9.10, redis==5.2.1, requests==2.32.3]
sql: create table debits (ref text primary key); create table credits (ref text primary key)
