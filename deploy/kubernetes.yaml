# chaosboard in two pods, with PostgreSQL and Redis elsewhere. Change the Secret, the image and the name of the host first.
apiVersion: v1
kind: Namespace
metadata: {name: chaosboard}
---
apiVersion: v1
kind: Secret
metadata: {name: chaosboard, namespace: chaosboard}
stringData:
  DATABASE_URL: postgres://chaosboard:PASSWORD@postgres.example.com:5432/chaosboard
  REDIS_URL: redis://:PASSWORD@redis.example.com:6379/0
  SECRET_KEY: ""  # both keys: the output of `openssl rand -hex 32`
  CHAOSBOARD_SEAL_KEY: ""
  CHAOSBOARD_URL: https://chaosboard.example.com
  ALLOWED_HOSTS: chaosboard.example.com,localhost
  CHAOSBOARD_HTTPS: "1"
  CHAOSBOARD_PROXIES: 10.0.0.0/8  # where the pods of your ingress controller are
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: chaosboard, namespace: chaosboard}
---
apiVersion: v1
kind: Service
metadata: {name: chaosboard, namespace: chaosboard}
spec:
  selector: {app.kubernetes.io/name: chaosboard}
  ports: [{port: 80, targetPort: 8000}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: chaosboard
  namespace: chaosboard
  annotations:  # for large uploads and long requests; another controller needs its own
    nginx.ingress.kubernetes.io/proxy-body-size: 2g
    nginx.ingress.kubernetes.io/proxy-read-timeout: "3600"
spec:
  tls: [{hosts: [chaosboard.example.com], secretName: chaosboard-tls}]
  rules:
    - host: chaosboard.example.com
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: chaosboard, port: {number: 80}}}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: chaosboard, namespace: chaosboard}
spec:
  replicas: 2  # any number: each pod has all parts and a state directory of its own
  serviceName: chaosboard
  selector: {matchLabels: {app.kubernetes.io/name: chaosboard}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: chaosboard, app.kubernetes.io/part-of: chaosboard}
    spec:
      serviceAccountName: chaosboard
      shareProcessNamespace: true  # the warden rolls back what the others started
      terminationGracePeriodSeconds: 60
      securityContext: {runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch}
      initContainers:
        - &part
          name: migrate
          image: chaosboard:latest
          args: [migrate, --noinput]
          envFrom: [{secretRef: {name: chaosboard}}]
          resources: {requests: {cpu: 100m, memory: 128Mi}}  # else the pods that measure starve first on a busy node
          volumeMounts: [{name: state, mountPath: /var/lib/chaosboard}, {name: shared, mountPath: /tmp}]
      containers:
        - {<<: *part, name: warden, args: [part, warden]}
        - {<<: *part, name: links, args: [part, links]}
        - <<: *part
          name: web
          args: [part, web]
          ports: [{containerPort: 8000}]
          readinessProbe: {httpGet: {path: /healthz, port: 8000, httpHeaders: [{name: Host, value: localhost}]}}
        - {<<: *part, name: worker-runs, args: [part, worker-runs]}
        - {<<: *part, name: worker-control, args: [part, worker-control]}
        - {<<: *part, name: beat, args: [part, beat]}
        - {<<: *part, name: monitor, args: [part, monitor]}
      volumes: [{name: shared, emptyDir: {}}]
  volumeClaimTemplates:
    - metadata: {name: state}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
