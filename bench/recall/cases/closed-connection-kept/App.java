package com.shop;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.concurrent.atomic.AtomicReference;

public class App {
    static final String URL = "jdbc:postgresql://127.0.0.1:" + System.getenv("DB")
        + "/postgres?user=postgres&sslmode=disable&assumeMinServerVersion=12&connectTimeout=2&socketTimeout=2";
    static final AtomicReference<Connection> idle = new AtomicReference<>();

    static String products() throws SQLException {
        var db = idle.getAndSet(null);
        if (Web.FIXED && db != null && !db.isValid(1)) {
            db.close();
            db = null;
        }
        if (db == null) db = DriverManager.getConnection(URL);
        try (var query = db.prepareStatement("select json_agg(name) from products"); var rows = query.executeQuery()) {
            rows.next();
            return rows.getString(1);
        } finally {
            if (!idle.compareAndSet(null, db)) db.close();
        }
    }

    public static void main(String[] arguments) throws Exception {
        Web.serve("/products", App::products);
    }
}
