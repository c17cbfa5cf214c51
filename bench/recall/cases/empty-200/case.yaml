set: first
language: node
weakness: A database error becomes an empty list with status 200.
source: https://github.com/microservices-demo/catalogue/issues/10
confirmed: '`[]` with db down. Not so when fixed.'
kinds: [wrong-answer]
service: web
start:
  web: node app.js
libraries: [express@5.1.0, pg@8.16.0, lru-cache@10.4.3]
sql: create table products (name text); insert into products values ('tea'), ('rice')
