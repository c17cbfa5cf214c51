package com.example.orders;

import org.springframework.context.annotation.Profile;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.support.Acknowledgment;
import org.springframework.stereotype.Component;

/** With the ack mode manual_immediate, it commits each record before it works. */
@Component
@Profile("commits-first")
public class HastyShipping {

    private final ShipmentRepository shipments;

    public HastyShipping(ShipmentRepository shipments) {
        this.shipments = shipments;
    }

    @KafkaListener(topics = "orders")
    public void ship(String note, Acknowledgment acknowledgment) {
        acknowledgment.acknowledge();
        shipments.add(note);
    }
}
