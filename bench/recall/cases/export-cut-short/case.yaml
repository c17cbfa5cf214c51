set: third
language: node
weakness: A streamed export ends cleanly after a database error, so a part of the file looks like all of it.
source: https://github.com/true-async/server/issues/171
confirmed: With a cut at the third page, a complete 200 has 200 of 250 rows. When fixed, the client reports a broken transfer.
kinds: [wrong-answer]
service: web
start:
  web: node app.js
libraries: [express@5.1.0, pg@8.16.0, lru-cache@10.4.3]
sql: create table customers as select id, 'Customer ' || id as name from generate_series(1, 250) id
