set: third
language: python
weakness: A sync saves its cursor also after an error, so the records of that round are never fetched again.
source: https://github.com/Instapaper/obsidian-instapaper/pull/13
confirmed: Two notes written while db is cut off for 3 s never arrive, but a later one does. When fixed, all arrive.
kinds: [lost-effect]
service: web
start:
  web: gunicorn -b 127.0.0.1:$WEB --threads 32 app:app
libraries: [flask==3.1.0, gunicorn==23.0.0, sqlalchemy==2.0.36, psycopg2-binary==2.9.10, redis==5.2.1, requests==2.32.3]
sql: create table notes (ref text primary key)
