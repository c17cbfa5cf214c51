set: first
language: python
weakness: A notification is dropped when the receiver answers 429.
source: https://github.com/TwiN/gatus/issues/1607
confirmed: 202, and nothing delivered. Not so when fixed.
kinds: [lost-effect]
service: web
start:
  web: gunicorn -b 127.0.0.1:$WEB --threads 32 app:app
libraries: [flask==3.1.0, gunicorn==23.0.0, sqlalchemy==2.0.36, psycopg2-binary==2.9.10, redis==5.2.1, requests==2.32.3]
