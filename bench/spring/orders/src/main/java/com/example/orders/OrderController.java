package com.example.orders;

import java.util.List;
import org.springframework.http.HttpStatus;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.ResponseStatus;
import org.springframework.web.bind.annotation.RestController;

@RestController
public class OrderController {

    public record Order(String note) {}

    private final KafkaTemplate<String, String> kafka;
    private final ProductRepository products;

    public OrderController(KafkaTemplate<String, String> kafka, ProductRepository products) {
        this.kafka = kafka;
        this.products = products;
    }

    @PostMapping("/orders")
    @ResponseStatus(HttpStatus.ACCEPTED)
    public Order order(@RequestBody Order order) {
        kafka.send("orders", order.note()).join();
        return order;
    }

    @GetMapping("/products")
    public List<String> products() {
        return products.names();
    }
}
