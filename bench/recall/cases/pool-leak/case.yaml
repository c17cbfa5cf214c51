set: first
language: node
weakness: Each failed request keeps a connection of the database pool.
source: https://github.com/USACE/cwms-data-api/issues/530
confirmed: After 10 errors of rates, requests still fail once it is well. Not so when fixed.
kinds: [leak]
service: web
start:
  web: node app.js
libraries: [express@5.1.0, pg@8.16.0, lru-cache@10.4.3]
sql: create table products (name text); insert into products values ('tea'), ('rice')
