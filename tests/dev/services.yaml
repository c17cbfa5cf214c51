# The services that the recordings name, and two more. stand_ins.py gives each node an address and a driver.
# The stand-ins speak only HTTP, so stores and workers have the type `memory`.
- name: nginx
  kind: http
  team: platform
  description: The entry of all applications.
  nodes: [nginx-1]
  depends_on: [vote, result, gitea, pretix]
- {name: vote, kind: http, team: voting, nodes: [vote-1], depends_on: [redis]}
- {name: result, kind: http, team: voting, nodes: [result-1], depends_on: [db]}
- {name: worker, kind: memory, team: voting, nodes: [worker-1], depends_on: [db, redis]}
- {name: db, kind: memory, team: voting, nodes: [db-1]}
- {name: redis, kind: memory, team: platform, nodes: [redis-1]}
- {name: gitea, kind: http, team: platform, nodes: [gitea], depends_on: [postgres, redis]}
- {name: pretix, kind: http, team: platform, nodes: [pretix], depends_on: [postgres, redis]}
- {name: celery-worker, kind: memory, team: platform, nodes: [celery-worker], depends_on: [redis]}
- {name: postgres, kind: memory, team: platform, nodes: [postgres]}
- {name: shop, kind: http, nodes: [n1], depends_on: [ratings], optional: [ratings]}
- {name: ratings, kind: http, nodes: [n1]}
- {name: payments, kind: http, environment: production, nodes: [payments-1, payments-2, payments-3]}
- {name: webhooks, kind: http, nodes: [webhooks-1]}  # not added: it gets the notifications
