set: first
language: python
weakness: The subscriber thread ends at the first lost connection.
source: https://github.com/redis/redis-py/issues/386
confirmed: No message arrives after a restart of Redis. Not so when fixed.
kinds: [background-stopped, no-reconnect]
service: web
start:
  web: gunicorn -b 127.0.0.1:$WEB --threads 32 app:app
libraries: [flask==3.1.0, gunicorn==23.0.0, sqlalchemy==2.0.36, psycopg2-binary==2.9.10, redis==5.2.1, requests==2.32.3]
known:
  lost-effect web: Pub/sub drops the messages that are published while the subscriber is away.
  unclean-shutdown web: >-
    The process exits without waiting for its subscriber. Behind a proxy that delays Redis by 150 ms and its messages by
    50 ms more, SIGTERM loses 2 of 9 accepted messages.
