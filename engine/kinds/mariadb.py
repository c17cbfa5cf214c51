from engine.kinds import Extra, Remedy, Scheme
from engine.kinds._shared.mysql_facts import DURABLE, HANDSHAKE, SEMI_SYNCHRONOUS, SYNC, MysqlFamily


class Mariadb(MysqlFamily):
    """MariaDB servers with replicas, or in a Galera cluster."""

    label = "MariaDB"
    client_like = "mysql"
    schemes = {"mariadb": Scheme(3306)}
    extra = Extra("MariaDB", "asyncmy", "asyncmy>=0.2.18,<1")

    programs = ("mariadbd",)
    images = ("mariadb", "mariadb-galera")
    tools = ("mariadb", "mariadb-dump")
    greeting = HANDSHAKE + rb"[^\0]*MariaDB"
    auxiliary_ports = {"mariadb": (4444, 4567, 4568)}
    logins = {"user": ("MARIADB_USER", "MYSQL_USER"), "database": ("MARIADB_DATABASE", "MYSQL_DATABASE")}

    advice = {
        "failover": Remedy(
            SEMI_SYNCHRONOUS,
            "rpl_semi_sync_master_enabled=ON, rpl_semi_sync_slave_enabled=ON, "
            "rpl_semi_sync_master_wait_point=AFTER_SYNC, rpl_semi_sync_master_timeout=3600000",
        ),
        "crash": Remedy(SYNC, DURABLE),
        "anomaly": Remedy(
            "Read from the primary. Use serializable transactions, or repeatable read with snapshot isolation.",
            "transaction-isolation=SERIALIZABLE, or innodb_snapshot_isolation=ON",
        ),
    }
