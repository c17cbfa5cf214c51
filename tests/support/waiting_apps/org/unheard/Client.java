package org.unheard;

/** A library that no list of libraries has. */
public class Client {
    public static void get(String url) throws java.io.IOException {
        try (var body = java.net.URI.create(url).toURL().openStream()) {
            body.readAllBytes();
        }
    }
}
