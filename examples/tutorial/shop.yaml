target: shop
fail_on: defects
targets:
  - name: shop
    kind: http
    connection: {path: /product, timeout: 15s}
    depends_on: [ratings]
    optional: [ratings]
    nodes:
      - address: 127.0.0.1:8091
        driver: {process: {command: [python3, shop.py], cwd: .}}
  - name: ratings
    kind: http
    connection: {path: /ratings.json, timeout: 15s}
    nodes:
      - address: 127.0.0.1:8092
        upstream: 127.0.0.1:8093
        driver: {process: {command: [python3, -m, http.server, "8093", --bind, 127.0.0.1], cwd: .}}
journeys:
  - {name: browse, timeout: 15s, steps: [{get: /product}]}
