set: new
language: go
weakness: A notification is sent inside the transaction, so a rollback leaves no trace of it.
source: https://github.com/Icinga/icinga-notifications/issues/81
confirmed: With a late answer of pager, one page and no row. When fixed, a pending row.
kinds: [partial-effect]
service: web
start:
  web: $BUILD/shop
libraries: [github.com/jackc/pgx/v5@v5.7.2]
sql: create table incidents (ref text primary key, state text)
