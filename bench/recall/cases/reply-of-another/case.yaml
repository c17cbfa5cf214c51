set: third
language: python
weakness: After a timeout, redis-py 4.5.1 pools a connection whose reply is still due, and the next command reads that reply.
source: https://github.com/redis/redis-py/issues/2624
confirmed: After one reply that is 1.4 s late, a request gets the text of another paste. When fixed, its own.
kinds: [wrong-answer]
service: web
start:
  web: uvicorn --host 127.0.0.1 --port $WEB app:app
libraries: [fastapi==0.115.6, uvicorn==0.34.0, redis==4.5.1]
fixed_libraries: [fastapi==0.115.6, uvicorn==0.34.0, redis==5.2.1]
known:
  stale-connection web: The asyncio client of redis-py reuses a connection that was reset while idle. Behind a relay that resets it, the next request gets 503.
