# Customers order while answers of the payment provider get lost: is anybody charged twice?
#
#   python -m engine lab up shop --loopback --links --set weak=duplicate-effect    (it writes targets.yaml, and says where)
#   cat targets.yaml examples/journey.yaml > orders.yaml
#   SHOP_PASSWORD=$(cat customer.password) python -m engine run orders.yaml       (that file is beside targets.yaml)
name: lose answers of payments
target: shop api
journeys:
  - name: order                     # replaces the journey of this name that the lab stores with the shop
    service: shop
    rate: 5/s
    timeout: 10s
    setup:
      - {post: /login, json: {user: anna, password: "env:SHOP_PASSWORD"}, keep: {token: token}}
    steps:
      - post: /orders
        headers: {Authorization: "Bearer {token}"}
        json: {item: 7, ref: "{mark}"}
        status: 201
        keep: {id: id}
      - {get: "/orders/{id}", headers: {Authorization: "Bearer {token}"}}
    effects:
      - {name: stored, service: shop db, sql: select ref from orders, times: once}
      - {name: charged, service: shop payments, get: /charges, find: "[].ref", times: once}
      - {name: mailed, service: shop db, sql: select ref from mails, times: at-least-once, within: 30s}
steady_state:
  - probe: {http: {path: /health}}
baseline: 3s
faults:
  - {at: 0s, for: 5s, lose-response: {nodes: all, to: shop payments, share: 30%}}
recovery: {timeout: 40s, stable: 3s}
expect: {recover_within: 20s}
