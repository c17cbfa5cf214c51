set: new
language: node
weakness: Express 4 does not catch the rejection of an async handler, so the process exits.
source: https://github.com/openkfw/TruSpace/issues/177
confirmed: Exit status 1 at the first request with rates stopped. When fixed, 503.
kinds: [crash]
service: web
start:
  web: node app.js
libraries: [express@4.21.2, axios@1.8.4, ioredis@5.6.1]
