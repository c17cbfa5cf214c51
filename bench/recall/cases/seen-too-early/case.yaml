set: third
language: node
weakness: A webhook is recorded as seen before it is handled, so the repeat of a failed delivery is skipped.
source: https://github.com/omniaura/omniclaw/pull/391
confirmed: After a 503 of chat, the repeated delivery gets 200 as a duplicate and is not announced. When fixed, it is.
kinds: [retry-refused, lost-effect]
service: web
start:
  web: node app.js
libraries: [express@5.1.0, pg@8.16.0, lru-cache@10.4.3]
sql: create table deliveries (id text primary key)
