package com.shop;

import redis.clients.jedis.JedisPool;
import redis.clients.jedis.JedisPoolConfig;

public class App {
    public static void main(String[] arguments) throws Exception {
        var config = new JedisPoolConfig();
        config.setMaxTotal(64);
        config.setMaxIdle(3);
        config.setBlockWhenExhausted(false);
        config.setTestOnBorrow(Web.FIXED);
        var pool = new JedisPool(config, "127.0.0.1", Integer.parseInt(System.getenv("REDIS")), 1000);
        Web.serve("/cart", () -> {
            try (var redis = pool.getResource()) {
                return "Items in your cart: " + redis.llen("cart");
            }
        });
    }
}
