package com.example.orders;

import org.springframework.context.annotation.Profile;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.stereotype.Component;

@Component
@Profile("!commits-first")
public class Shipping {

    private final ShipmentRepository shipments;

    public Shipping(ShipmentRepository shipments) {
        this.shipments = shipments;
    }

    @KafkaListener(topics = "orders")
    public void ship(String note) {
        shipments.add(note);
    }
}
