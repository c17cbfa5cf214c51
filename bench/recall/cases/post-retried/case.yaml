set: first
language: python
weakness: urllib3 repeats a POST without an idempotency key.
source: https://github.com/getodk/pyodk/issues/101
confirmed: One order, three charges. Not so when fixed.
kinds: [duplicate-effect]
service: web
start:
  web: gunicorn -b 127.0.0.1:$WEB --threads 32 app:app
libraries: [flask==3.1.0, gunicorn==23.0.0, sqlalchemy==2.0.36, psycopg2-binary==2.9.10, redis==5.2.1, requests==2.32.3]
