set: third
language: node
weakness: Without autoResendUnfulfilledCommands, ioredis never settles a command that a reconnect cut off. The worker waits for good.
source: https://github.com/redis/ioredis/issues/2193
confirmed: After Redis was cut off for 1 s, 3 accepted parcels are not registered within 10 s. When fixed, all are.
kinds: [background-stopped, no-timeout, lost-effect]
service: web
start:
  web: node app.js
libraries: [express@4.21.2, axios@1.8.4, ioredis@5.6.1]
