set: third
language: node
weakness: A database error during the lookup of a session is answered as an invalid session.
source: https://github.com/photoview/photoview/issues/1505
confirmed: With db cut off, a valid token gets 401. When fixed, 503.
kinds: [wrong-status]
service: web
start:
  web: node app.js
libraries: [express@5.1.0, pg@8.16.0, lru-cache@10.4.3]
sql: create table sessions (token text primary key, name text)
