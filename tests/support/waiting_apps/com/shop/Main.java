package com.shop;

import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.util.concurrent.*;

/** Calls RATES through a library and without a timeout, beside background threads that wait in its own code. */
public class Main {
    public static void main(String[] arguments) throws Exception {
        var server = HttpServer.create(new InetSocketAddress(arguments[0], Integer.parseInt(arguments[1])), 500);
        server.createContext("/", exchange -> {
            if (exchange.getRequestURI().getPath().equals("/price")) {
                org.unheard.Client.get("http://" + System.getenv("RATES")); // the location
            }
            exchange.sendResponseHeaders(200, -1);
            exchange.close();
        });
        server.setExecutor(Executors.newFixedThreadPool(4));
        for (int i = 0; i < 10; i++) {
            new Thread(() -> new CompletableFuture<>().join()).start();
        }
        server.start();
    }
}
