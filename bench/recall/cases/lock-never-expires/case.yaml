set: third
language: python
weakness: A lock in Redis has no expiry, so one failed release blocks the work behind it for good.
source: https://github.com/ionelmc/python-redis-lock/issues/6
confirmed: After one cut at the release, 3 accepted invoices are not booked within 10 s. When fixed, all are.
kinds: [background-stopped, lost-effect]
service: web
start:
  web: gunicorn -b 127.0.0.1:$WEB --threads 32 app:app
libraries: [flask==3.1.0, gunicorn==23.0.0, sqlalchemy==2.0.36, psycopg2-binary==2.9.10, redis==5.2.1, requests==2.32.3]
