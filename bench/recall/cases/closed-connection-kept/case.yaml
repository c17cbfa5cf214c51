set: new
language: java
weakness: A JDBC connection is opened once and used forever, also after it was closed.
source: https://github.com/apache/pulsar/issues/15476
confirmed: 4 of 4 requests fail after a restart of db. When fixed, none.
kinds: [no-reconnect]
service: web
start:
  web: java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 com.shop.App
libraries: ['org.postgresql:postgresql:42.7.4']
sql: create table products (name text); insert into products values ('tea'), ('rice')
