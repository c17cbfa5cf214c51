package com.shop;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;

/** Serves one page and a health page, and finishes open requests on SIGTERM. */
class Web {
    static final boolean FIXED = "1".equals(System.getenv("FIXED"));
    private static volatile boolean stopping;

    static void serve(String path, Callable<String> page) throws IOException {
        System.setProperty("sun.net.httpserver.nodelay", "true");
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(System.getenv("WEB"))), 128);
        server.setExecutor(Executors.newCachedThreadPool());
        server.createContext("/health", exchange -> answer(exchange, () -> "ok"));
        server.createContext(path, exchange -> answer(exchange, page));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            server.stop(4);
        }));
        server.start();
    }

    private static void answer(HttpExchange exchange, Callable<String> page) throws IOException {
        int status = 200;
        byte[] body;
        try {
            body = page.call().getBytes();
        } catch (Exception error) {
            error.printStackTrace();
            status = 503;
            body = "Try again later.".getBytes();
        }
        try (exchange) {
            if (stopping) exchange.getResponseHeaders().set("Connection", "close");
            exchange.sendResponseHeaders(status, body.length);
            exchange.getResponseBody().write(body);
        }
    }
}
