set: third
language: node
weakness: A failed read counts as an empty document, which is then changed and saved over the real one.
source: https://github.com/kirodotdev/KiroCrew/pull/7618
confirmed: With a cut at the read, the change gets 204 and the stored address is gone. When fixed, 503, and it stays.
kinds: [lost-effect]
service: web
start:
  web: node app.js
libraries: [express@5.1.0, pg@8.16.0, lru-cache@10.4.3]
sql: create table settings (account text primary key, document jsonb)
