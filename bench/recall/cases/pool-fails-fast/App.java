package com.shop;

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;

public class App {
    static final String URL = "jdbc:postgresql://127.0.0.1:" + System.getenv("DB")
        + "/postgres?user=postgres&sslmode=disable&assumeMinServerVersion=12&connectTimeout=2&socketTimeout=2";

    public static void main(String[] arguments) throws Exception {
        System.setProperty("com.zaxxer.hikari.aliveBypassWindowMs", "0"); // Validate at each checkout.
        var config = new HikariConfig();
        config.setJdbcUrl(URL);
        config.setConnectionTimeout(2000);
        config.setValidationTimeout(1000);
        config.setMinimumIdle(1);
        if (Web.FIXED) config.setInitializationFailTimeout(-1);
        var pool = new HikariDataSource(config);
        Web.serve("/products", () -> {
            try (var db = pool.getConnection(); var query = db.createStatement()) {
                var rows = query.executeQuery("select json_agg(name) from products");
                rows.next();
                return rows.getString(1);
            }
        });
    }
}
