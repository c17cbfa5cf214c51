set: new
language: python
weakness: The application and its client both retry, so one request makes 12 calls.
source: https://github.com/HKUDS/nanobot/issues/2760
confirmed: 12 calls for one request while rates answers 503. When fixed, 3.
kinds: [retry-storm]
service: web
start:
  web: gunicorn -b 127.0.0.1:$WEB --threads 32 app:app
libraries: [flask==3.1.0, gunicorn==23.0.0, sqlalchemy==2.0.36, psycopg2-binary==2.9.10, redis==5.2.1, requests==2.32.3]
