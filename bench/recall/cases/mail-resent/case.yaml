set: new
language: node
weakness: A mail is sent again after a network error, without a stable idempotency key.
source: https://github.com/ravidsrk/slop-detect/pull/163
confirmed: With a late answer of mail, two mails for one signup. When fixed, one.
kinds: [duplicate-effect]
service: web
start:
  web: node app.js
libraries: [express@4.21.2, axios@1.8.4, ioredis@5.6.1]
