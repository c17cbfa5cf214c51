set: first
language: node
weakness: node-postgres has no error listener, so the process exits. No supervisor.
source: https://github.com/brianc/node-postgres/issues/1707
confirmed: Exit status 1 at a restart of PostgreSQL. Not so when fixed.
kinds: [crash]
service: web
start:
  web: node app.js
libraries: [express@5.1.0, pg@8.16.0, lru-cache@10.4.3]
sql: create table products (name text); insert into products values ('tea'), ('rice')
