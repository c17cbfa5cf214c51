set: new
language: python
weakness: Accepted events wait in memory for up to 2 s, and a restart drops them.
source: https://github.com/vivekchand/clawmetry/issues/1593
confirmed: 8 of 9 accepted events are stored after SIGTERM and a new start. When fixed, all.
kinds: [unclean-shutdown, lost-effect]
service: web
start:
  web: gunicorn -b 127.0.0.1:$WEB --threads 32 app:app
libraries: [flask==3.1.0, gunicorn==23.0.0, sqlalchemy==2.0.36, psycopg2-binary==2.9.10, redis==5.2.1, requests==2.32.3]
